"""Sealed gossip: only who knows the secret makes datagrams that are read."""

from random import Random

import pytest

from trio_dynomite.network.sealing import LATE_MAX, Seal

SECRET, OTHER = b"a secret of nodes", b"a secret of others"
DATA = b"\xd7\x01 node7 lives"


@pytest.mark.parametrize("encrypts", [False, True])
def test_datagram_is_accepted_only_if_sealed_with_the_same_secret(encrypts: bool) -> None:
    ours, theirs = Seal(SECRET, encrypts, True), Seal(OTHER, encrypts, True)
    (sealed,) = ours.close(DATA)
    assert ours.open(sealed) == DATA
    assert theirs.open(sealed) is None
    assert ours.open(DATA) is None
    assert (DATA in sealed) is not encrypts


@pytest.mark.parametrize("encrypts", [False, True])
def test_a_changed_datagram_is_not_read(encrypts: bool) -> None:
    seal = Seal(SECRET, encrypts, True)
    (sealed,) = seal.close(DATA)
    for at in range(len(sealed)):
        assert seal.open(sealed[:at] + bytes([sealed[at] ^ 1]) + sealed[at + 1 :]) is None
        assert seal.open(sealed[:at]) is None


def test_encrypting_node_reads_signed_datagrams() -> None:
    assert Seal(SECRET, True, True).open(Seal(SECRET, False, True).close(DATA)[0]) == DATA


def test_a_node_in_transition_sends_and_reads_sealed_and_plain_datagrams() -> None:
    changing, strict = Seal(SECRET, False, False), Seal(SECRET, False, True)
    sealed, plain = changing.close(DATA)
    assert strict.open(sealed) == DATA
    assert plain == DATA
    assert changing.open(DATA) == DATA
    assert changing.open(*strict.close(DATA)) == DATA


@pytest.mark.parametrize("encrypts", [False, True])
def test_replayed_datagram_is_rejected(encrypts: bool) -> None:
    node, *others = (Seal(SECRET, encrypts, True) for _ in range(3))
    sent = [sealed for each in others for _ in range(2000) for sealed in each.close(DATA)]
    Random(1).shuffle(near := sent[:500])
    assert [node.open(sealed) for sealed in near + sent[500:]] == [DATA] * 4000
    assert [node.open(sealed) for sealed in sent] == [None] * 4000


def test_datagram_older_than_the_replay_window_is_rejected() -> None:
    node, other = Seal(SECRET, False, True), Seal(SECRET, False, True)
    sent = [other.close(DATA)[0] for _ in range(LATE_MAX + 1)]
    assert node.open(sent[-1]) == DATA
    assert node.open(sent[0]) is None
    assert node.open(sent[1]) == DATA
