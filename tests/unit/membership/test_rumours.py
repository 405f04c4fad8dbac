"""Which rumours go into a datagram, and how often each is sent."""

from trio_dynomite.membership.rumours import Rumour, Rumours

NEWS = Rumour(b"x" * 30, is_member=False)
PLENTY = 1000


def test_a_rumour_is_sent_a_limited_number_of_times() -> None:
    rumours = Rumours(PLENTY)
    rumours.put("a", NEWS)
    assert [len(rumours.take(PLENTY, 3)) for _ in range(5)] == [1, 1, 1, 0, 0]
    assert not len(rumours)


def test_the_least_sent_rumour_goes_first() -> None:
    rumours = Rumours(PLENTY)
    old, new = Rumour(b"old" * 10, is_member=False), Rumour(b"new" * 10, is_member=False)
    rumours.put("a", old)
    rumours.take(PLENTY, 5)
    rumours.put("b", new)
    assert rumours.take(50, 5) == [new]


def test_newer_rumour_replaces_the_older_and_restarts() -> None:
    rumours = Rumours(PLENTY)
    rumours.put("a", NEWS)
    rumours.take(PLENTY, 2)
    newer = Rumour(b"y", is_member=True)
    rumours.put("a", newer)
    assert [rumours.take(PLENTY, 2) for _ in range(3)] == [[newer], [newer], []]


def test_only_rumours_that_fit_are_sent() -> None:
    rumours = Rumours(PLENTY)
    for name in "abcdef":
        rumours.put(name, NEWS)
    assert len(rumours.take(12 + 30 * 4, 1)) == 4
    assert len(rumours.take(12 + 29, 1)) == 0
    assert len(rumours.take(12 + 30 * 4, 1)) == 2


def test_no_member_is_sent_a_rumour_about_itself() -> None:
    rumours = Rumours(PLENTY)
    rumours.put("a", NEWS)
    assert rumours.take(PLENTY, 2, to="a") == []
    assert rumours.take(PLENTY, 2, to="b") == [NEWS]


def test_a_dropped_rumour_is_no_longer_sent() -> None:
    rumours = Rumours(PLENTY)
    rumours.put("a", NEWS)
    rumours.drop("a")
    rumours.drop("never")
    assert rumours.take(PLENTY, 2) == []
    assert "a" not in rumours


def test_a_rumour_larger_than_a_datagram_is_sent_alone() -> None:
    rumours = Rumours(100)
    long = Rumour(b"x" * 5000, is_member=True)
    rumours.put("a", long)
    rumours.put("b", NEWS)
    assert rumours.take(200, 1) == [long]
    assert rumours.take(200, 1) == [NEWS]
