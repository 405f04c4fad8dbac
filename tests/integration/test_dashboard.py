"""The dashboard in a real browser, over documents that are made here; the network is played by the test."""

import json
from binascii import crc_hqx
from collections.abc import Callable, Iterator
from importlib import import_module, invalidate_caches
from pathlib import Path
from typing import Any

import pytest

from tests.needs import need
from tests.unit.cli.documents import document, down, hint, node, warm_up
from trio_dynomite.testing.local import LocalCluster

PAGE = Path(__file__).parents[2] / "trio_dynomite" / "admin" / "page"
TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
ORIGIN = "http://node1.example:22222/"
PHONE = {"width": 390, "height": 844}
DASH = "\N{EN DASH}"
LONG = "storage-node-0017.rack-b.frankfurt.europe.production.example.com"

pytestmark = [pytest.mark.integration, pytest.mark.thorough]


@pytest.fixture(scope="module")
def browser() -> Iterator[Any]:
    chromium, options = need("chromium"), ["--no-sandbox", "--disable-gpu", "--disable-software-rasterizer"]
    need("playwright")
    invalidate_caches()  # it may just have been installed
    with import_module("playwright.sync_api").sync_playwright() as started:
        browser = started.chromium.launch(executable_path=chromium, args=options)
        yield browser
        browser.close()


@pytest.fixture(scope="module")
def window(browser: Any) -> Iterator[Any]:
    """A window whose clock tests can advance. Each test has a tab, which costs much less than a window."""
    with browser.new_context() as context:
        context.clock.install()
        context.new_page()  # a window closes with its last tab
        yield context


class Dashboard:
    """The page of a node, and what that node answers."""

    def __init__(self, window: Any, origin: str = ORIGIN) -> None:
        self.origin = origin
        self.answer: dict[str, Any] | None = None
        """The cluster's document; None: the node does not answer."""
        self.position = 0
        """Of every key."""
        self.token = ""
        """Needed to read, if there is one."""
        self.errors: list[str] = []
        self.page = window.new_page()
        self.page.set_default_timeout(10_000)
        self.page.on("console", lambda message: self.errors.append(f"{message.type}: {message.text}"))
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.route("**/*", self._reply)

    def _reply(self, route: Any) -> None:
        path = route.request.url.removeprefix(self.origin).partition("?")[0]
        if path.startswith("api/") and self.answer is None:
            route.abort("connectionrefused")
        elif path.startswith("api/") and self.token not in (route.request.headers.get("authorization") or ""):
            route.fulfill(status=401, json={"error": "send a token"})
        elif path.startswith("api/"):
            body = self.answer if path == "api/cluster" else {"position": self.position}
            route.fulfill(json=body)
        else:
            file = PAGE / (path.removeprefix("page/") or "dashboard.html")
            headers = {"Content-Type": TYPES[file.suffix], "Content-Security-Policy": "default-src 'self'"}
            route.fulfill(body=file.read_bytes(), headers=headers)

    def show(self, answer: dict[str, Any], fragment: str = "") -> Any:
        """Open the page over a document."""
        self.answer = answer
        self.page.goto(self.origin + fragment)
        self.page.locator("main").wait_for()
        return self.page

    def sees(self, selector: str, text: str) -> None:
        """Wait until the first element of `selector` says `text`."""
        self.page.locator(selector, has_text=text).first.wait_for()


Open = Callable[..., Dashboard]


@pytest.fixture
def open_page(window: Any) -> Iterator[Open]:
    opened: list[Dashboard] = []

    def make(**options: Any) -> Dashboard:
        opened.append(Dashboard(window, **options))
        return opened[-1]

    yield make
    for each in opened:
        each.page.close()


@pytest.fixture
def dashboard(open_page: Open) -> Iterator[Dashboard]:
    """One that must not have an error in the console."""
    dashboard = open_page()
    yield dashboard
    assert not dashboard.errors


def unknown(document: Any) -> Any:
    """`document` without any number that may be unknown."""
    needed = {"first", "last", "serving", "ring_size", "time", "client_port", "format", "step_seconds"}
    if isinstance(document, dict):
        return {
            key: None if isinstance(value, int | float) and key not in needed else unknown(value)
            for key, value in document.items()
        }
    if isinstance(document, list):
        return [None if isinstance(each, int | float) else unknown(each) for each in document]
    return document


def test_the_headline_says_whether_keys_can_be_read_and_written(dashboard: Dashboard) -> None:
    page = dashboard.show(document())
    assert page.locator("h1").inner_text() == "Every key can be read and written."
    assert page.locator("html").get_attribute("data-tone") == "ok"
    assert page.title() == "healthy · shop"

    # Two of three racks are down: a quorum cannot be had for any key.
    dashboard.answer = document(node("node1"), down("node2", rack="b"), down("node3", rack="c"))
    page.clock.run_for(2500)
    dashboard.sees("h1", "No key can be read or written.")
    dashboard.sees(".problems", "node2 is down")
    assert page.locator("html").get_attribute("data-tone") == "critical"
    assert page.title() == "keys unavailable · shop"
    assert page.locator("#icon").get_attribute("href") == "page/critical.svg"


def test_datacenters_are_shown_with_their_homes_and_their_lag(dashboard: Dashboard) -> None:
    shown = document(node("node1", datacenter="west"), node("node2", datacenter="east"))
    shown["datacenters"][1]["lag_seconds"] = 7
    rule = {"prefix": "jobs:", "database": None, "home": "west", "target": "east"}
    dashboard.show(shown | {"homes": {"rules": [rule]}})
    dashboard.sees("#datacenters", "Home of keys that begin with jobs: (moving to east)")
    dashboard.sees("#datacenters", "7.0 s behind")


def test_title_names_no_unavailable_keys_for_an_expiring_certificate(dashboard: Dashboard) -> None:
    problem = {"kind": "certificate_expires", "severity": "critical", "nodes": ["node1"], "since": None}
    problem |= {"text": "A certificate of node1 expires in 1 day", "detail": "", "advice": "", "command": ""}
    page = dashboard.show(document() | {"status": "critical", "problems": [problem]})
    assert page.title() == "has problems · shop"


def test_transactions_across_primaries_are_shown_with_their_mean_time(dashboard: Dashboard) -> None:
    first = node("node1", spanning_per_second=30, spanning_mean_seconds=0.001)
    second = node("node2", rack="b", spanning_per_second=10, spanning_mean_seconds=0.009)
    dashboard.show(document(first, second))
    dashboard.sees("#verdict", "40 transactions a second span primaries")
    dashboard.sees("#verdict", "They take 3.0 ms on average. A hash tag would")


def test_dashboard_says_that_hash_tags_do_not_avoid_cross_shard_writes_with_four_racks(
    dashboard: Dashboard,
) -> None:
    nodes = [node(rack, rack=rack, spanning_per_second=1, spanning_mean_seconds=0.001) for rack in "abcd"]
    dashboard.show(document(*nodes))
    dashboard.sees("#verdict", "quorum writes count even if their keys have one hash tag")


def test_dashboard_escapes_html_in_names_and_keys(dashboard: Dashboard) -> None:
    evil = "<img src=x onerror=\"document.title='owned'\">"
    nodes = [node(evil, evil, evil), down(evil + "2", evil, "b")]
    command = {"time": 0, "node": evil, "client": evil, "command": evil, "key": evil, "arguments": 3}
    event = {"time": 0, "level": "info", "event": evil, "node": evil, "text": evil, "seen_by": 1}
    problem = {"kind": evil, "severity": evil, "nodes": [evil], "since": 0, "text": evil}
    answer = document(
        *nodes,
        slow_commands=[command | {"duration_seconds": 1}],
        events=[event],
        problems=[problem | {"detail": evil, "advice": evil, "command": evil}],
        work=[warm_up(evil, evil), warm_up("other", evil)],
    )
    answer["cluster"] |= {"name": evil, "version": evil}
    page = dashboard.show(answer)
    for place in ("#name", "#verdict", "#ring", "#nodes", "#slow", "#events", "#foot"):
        assert evil in page.locator(place).text_content(), place
    page.locator("#nodes a").last.click()
    dashboard.sees("h1", evil)
    page.locator("#key").fill(evil)
    dashboard.sees("#replicas b", evil)
    assert page.locator("img").count() == 0


def test_dashboard_shows_unknown_values_as_dashes(dashboard: Dashboard) -> None:
    answer = unknown(
        document(node("node1"), node("node2", rack="b", history=None), work=[warm_up("node2", "node1")])
    )
    page = dashboard.show(answer)
    assert page.locator("h1").inner_text() == "Unknown whether every key can be read and written."
    assert (
        page.locator("#nodes tbody tr", has_text="node1").locator(".figure").all_inner_texts() == [DASH] * 7
    )
    page.locator("#nodes a", has_text="node1").click()
    dashboard.sees("h1", "node1 is serving.")
    for text in page.locator("body").inner_text(), page.locator("#main").inner_html():
        assert not {"null", "undefined", "NaN"} & set(text.replace('"', " ").split())


@pytest.mark.parametrize(
    ("origin", "links"),
    [
        (ORIGIN, ["http://10.0.0.2:8002/", "http://10.0.0.3:8003/"]),
        ("https://node1.example:8001/", ["https://10.0.0.2:8002/", "https://10.0.0.3:8003/"]),
        ("https://node1.example:8443/", ["https://10.0.0.2:8443/", "https://10.0.0.3:8443/"]),
    ],
    ids=["plain", "admin_port with TLS", "admin_tls_port"],
)
def test_the_dashboard_links_to_other_nodes_when_its_own_stops_answering(
    open_page: Open, origin: str, links: list[str]
) -> None:
    dashboard = open_page(origin=origin)
    nodes = [node(f"node{at}", rack=f"r{at}", host=f"10.0.0.{at}", admin_port=8000 + at) for at in (1, 2, 3)]
    page = dashboard.show(document(*nodes))
    dashboard.answer = None
    for _ in range(4):
        with page.expect_event("requestfailed"):
            page.clock.run_for(2000)
    dashboard.sees("h1", "ago every key could be read and written.")
    assert page.locator("html").get_attribute("data-tone") == "lost"
    others = page.locator("#verdict p a").evaluate_all("links => links.map(link => link.href)")
    assert others == links

    dashboard.answer = document(*nodes)
    page.clock.run_for(2000)
    dashboard.sees("h1", "Every key can be read and written.")


def test_a_token_is_typed_where_reading_needs_one(open_page: Open) -> None:
    dashboard = open_page()
    dashboard.token, dashboard.answer = "Bearer sesame", document(node("node1"))
    page = dashboard.page
    page.goto(ORIGIN)
    for typed in ("guess", " sesame "):
        page.get_by_label("Token").fill(typed)
        page.keyboard.press("Enter")
        if typed == "guess":
            dashboard.sees("#verdict p", "does not accept this token")
    dashboard.sees("h1", "Every key can be read")
    page.reload()
    dashboard.sees("h1", "Every key can be read")  # it is kept while the tab is open

    dashboard.token = "Bearer another"
    page.clock.run_for(2000)
    dashboard.sees("h1", "Enter a token")
    assert not page.locator("main").is_visible()


def test_the_dashboard_works_from_the_keyboard(dashboard: Dashboard) -> None:
    dashboard.position = 6000
    page = dashboard.show(document())
    page.keyboard.press("/")
    page.keyboard.type("user:42")
    dashboard.sees("#replicas", "slot 6000")
    assert [text.strip() for text in page.locator("#replicas li").all_inner_texts()] == [
        "node2 primary",
        "node3 replica",
        "node1 replica",
    ]

    ring = page.get_by_role("slider", name="Position on the ring")
    ring.press("Home")
    ring.press("ArrowRight")
    assert ring.get_attribute("aria-valuetext") == "slot 5461. dc1: primary node2, 3 of 3 serving"
    chart = page.get_by_role("slider", name="Requests a second")
    chart.press("ArrowLeft")
    assert chart.get_attribute("aria-valuetext") == "171 at 02:25:49"

    # What is new does not take the focus away, nor the selected text.
    page.locator("#nodes a", has_text="node3").focus()
    dashboard.answer = document(down("node1", rack="a"), node("node2", rack="b"), node("node3", rack="c"))
    page.clock.run_for(2500)
    dashboard.sees(".problems", "node1 is down")
    page.keyboard.press("Enter")
    dashboard.sees("h1", "node3 is serving.")
    assert page.evaluate("document.activeElement.id") == "answer"


def test_hidden_dashboard_polls_less_often(dashboard: Dashboard) -> None:
    page = dashboard.show(document())
    asked: list[str] = []
    page.on("request", lambda request: asked.append(request.url))
    page.evaluate(
        "Object.defineProperty(document, 'hidden', { get: () => globalThis.isHidden, configurable: true })"
    )
    page.evaluate("isHidden = true")
    with page.expect_response("**/api/cluster"):
        page.clock.run_for(2500)  # the question that was planned
    page.wait_for_function("document.title")
    asked.clear()
    page.clock.run_for(20_000)
    assert not asked
    page.evaluate("isHidden = false")
    with page.expect_response("**/api/cluster"):
        page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")


def test_the_dashboard_pauses_and_shows_a_saved_document(dashboard: Dashboard) -> None:
    page = dashboard.show(document())
    page.locator("#live").click()
    dashboard.sees("h1", "At 02:26:04 every key could be read and written.")
    saved = json.dumps(document(node("old1"), down("old2", rack="b"), down("old3", rack="c"))).encode()
    page.locator("#file").set_input_files({"name": "a.json", "mimeType": "application/json", "buffer": saved})
    dashboard.sees("h1", "At 02:26:04 no key could be read or written.")
    page.locator("#file").set_input_files({"name": "b.json", "mimeType": "application/json", "buffer": b"{}"})
    dashboard.sees("#foot", "b.json is not a document of api/cluster")
    page.locator("#live").click()
    dashboard.sees("h1", "Every key can be read and written.")


def test_dashboard_fits_the_width_of_a_phone_for_any_cluster(open_page: Open) -> None:
    clusters = {
        "one node": [node("node1")],
        "long names": [node(LONG + rack, LONG, LONG + rack) for rack in "abc"],
        "60 nodes": [node(f"{dc}-{rack}{at}", dc, rack) for dc in "ew" for rack in "abc" for at in range(10)],
        "6 datacenters": [node(f"{dc}-{rack}", dc, rack) for dc in "uvwxyz" for rack in "ab"],
    }
    dashboard = open_page()
    dashboard.page.set_viewport_size(PHONE)
    for name, nodes in clusters.items():
        page = dashboard.show(document(*nodes, hints=[hint("a", "b")]))
        assert page.evaluate("document.documentElement.scrollWidth") == PHONE["width"], name
        assert page.locator("#nodes tbody tr").count() == len(nodes)
    assert not dashboard.errors


def test_a_real_node_serves_the_dashboard(browser: Any, make_cluster: Callable[[], LocalCluster]) -> None:
    cluster = make_cluster()
    errors: list[str] = []
    with browser.new_context() as context:
        page = context.new_page()
        page.on("console", lambda message: errors.append(message.text))
        page.goto(f"http://127.0.0.1:{cluster['node1'].admin_port}/")
        page.locator("h1", has_text="Every key can be read and written.").wait_for()
        page.locator("#key").fill("user:42")
        page.locator("#replicas", has_text=f"slot {crc_hqx(b'user:42', 0) % 16384}").wait_for()

        cluster["node2"].kill()
        page.locator(".problems", has_text="node2 is down").wait_for()
        page.locator("#nodes tr", has_text="node2").locator(".state", has_text="down").wait_for()

        page.locator("#nodes a", has_text="node3").click()
        page.locator("#verdict a", has_text="The cluster as node3 sees it").click()
        page.locator("#live", has_text="Live from node3").wait_for()
        assert not errors
