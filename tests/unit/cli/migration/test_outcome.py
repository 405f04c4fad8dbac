"""The result of a copy, as text."""

from trio_dynomite.cli.migration.outcome import EVICTIONS, FollowStatus, Outcome, ReportedKey, described


def test_evictions_are_not_described_as_a_refused_key() -> None:
    refusals = [ReportedKey(0, EVICTIONS, "the cluster has evicted 7 keys")]
    copied = Outcome(
        keys=9,
        bytes=9,
        libraries=0,
        expired=0,
        seconds=1,
        databases=[],
        compared=0,
        different=[],
        refused=1,
        refusals=refusals,
    )
    followed = FollowStatus(
        changes=9, copied_whole=0, behind_bytes=0, behind_seconds=0, refused=1, refusals=refusals
    )

    for outcome in (copied, followed):
        text = described(outcome)
        assert (outcome.is_complete, "evicted 7 keys" in text, "refused" in text) == (False, True, False)
