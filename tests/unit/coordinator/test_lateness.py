"""A node that is late again and again gives requests more time; one pause is none of that."""

from trio_dynomite.coordinator.limits.deadlines import Lateness


def test_half_stalled_node_doubles_its_request_timeouts() -> None:
    lateness = Lateness()
    for number in range(100):
        lateness.add(0.2, 100.0 + 0.4 * number)
    assert 1.8 < lateness.patience < 2.3


def test_one_pause_changes_little_and_is_forgotten() -> None:
    lateness = Lateness()
    lateness.add(60.0, 100.0)
    assert (lateness.total_s, round(lateness.patience, 2)) == (60.0, 1.25)
    lateness.fade(130.0)
    assert lateness.patience == 1.0


def test_patience_has_an_end() -> None:
    lateness = Lateness()
    for number in range(1000):
        lateness.add(0.99, 100.0 + number)
    assert lateness.patience < 5.01
