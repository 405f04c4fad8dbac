"""A node that often stalls extends its request timeouts; a single pause hardly does."""

from trio_dynomite.coordinator.limits.deadlines import Lateness


def test_half_stalled_node_doubles_its_request_timeouts() -> None:
    lateness = Lateness()
    for number in range(100):
        lateness.add(0.2, 100.0 + 0.4 * number)
    assert 1.8 < lateness.patience < 2.3


def test_one_pause_extends_timeouts_a_little_and_briefly() -> None:
    lateness = Lateness()
    lateness.add(60.0, 100.0)
    assert (lateness.total_s, round(lateness.patience, 2)) == (60.0, 1.25)
    lateness.fade(130.0)
    assert lateness.patience == 1.0


def test_the_extension_of_timeouts_is_bounded() -> None:
    lateness = Lateness()
    for number in range(1000):
        lateness.add(0.99, 100.0 + number)
    assert lateness.patience < 5.01
