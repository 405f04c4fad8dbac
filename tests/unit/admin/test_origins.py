"""Requests that another site makes a browser send are distinguished from those of operators and programs."""

import pytest

from trio_dynomite.admin.origins import is_json, is_known_host, why_foreign


@pytest.mark.parametrize(
    ("host", "is_known"),
    [
        ("127.0.0.1:22222", True),
        ("[::1]:22222", True),
        ("localhost", True),
        ("Node1.Example:22222", True),
        ("evil.example", False),
        ("127.0.0.1.evil.example", False),
        ("", True),
    ],
)
def test_unknown_host_names_are_refused(host: str, is_known: bool) -> None:
    assert is_known_host(host, {"node1.example"}) is is_known


@pytest.mark.parametrize(
    ("method", "headers", "is_foreign"),
    [
        ("POST", {"host": "h:1"}, False),
        ("POST", {"host": "h:1", "origin": "http://h:1", "sec-fetch-site": "same-origin"}, False),
        ("POST", {"host": "h:1", "origin": "http://h:2"}, True),
        ("POST", {"host": "h:1", "origin": "null"}, True),
        ("POST", {"host": "h:1", "sec-fetch-site": "cross-site"}, True),
        ("GET", {"host": "h:1", "user-agent": "curl/8"}, False),
        ("GET", {"host": "h:1", "user-agent": "Mozilla/5.0 (X11)"}, True),
    ],
)
def test_cross_site_requests_that_change_state_are_recognised_as_foreign(
    method: str, headers: dict[str, str], is_foreign: bool
) -> None:
    assert bool(why_foreign(method, headers)) is is_foreign


def test_only_the_json_content_type_counts_as_json() -> None:
    assert is_json({"content-type": "Application/JSON; charset=utf-8"})
    assert not is_json({"content-type": "text/plain"})
    assert not is_json({})
