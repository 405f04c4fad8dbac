"""Documents as `GET /api/cluster` gives them, and a server of such documents."""

import json
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

NOW = 1_797_560_764.2
"""02:26:04 UTC."""
SLOTS = 16384


def node(name: str, datacenter: str = "dc1", rack: str = "a", **fields: Any) -> dict[str, Any]:
    """A node that serves, but for `fields`."""
    return {
        "name": name,
        "datacenter": datacenter,
        "rack": rack,
        "host": "10.1.1.1",
        "client_port": 6379,
        "peer_port": 8101,
        "admin_port": 22222,
        "liveness": "up",
        "state": "NORMAL",
        "since": NOW - 3600,
        "reason": "",
        "heard_seconds": 1.0,
        "uptime_seconds": 3600,
        "version": "0.1.0",
        "engine": "memory",
        "owned_ratio": 1.0,
        "led_ratio": 0.3333,
        "keys": 1000,
        "memory_bytes": 536_400_000,
        "memory_limit_bytes": 0,
        "clients": 42,
        "stores": True,
        "requests_per_second": 1961,
        "load_per_second": fields.get("requests_per_second", 1961),
        "latency_p50_seconds": 0.0004,
        "latency_p99_seconds": 0.001856,
        "failed_per_second": 0,
        "agreed_seconds": 13.8,
        "clock_ahead_seconds": 0.0,
        "clock_is_off": False,
        "turn_max_seconds": 0.0248,
        "history": {
            "step_seconds": 15,
            "requests_per_second": [None, *range(59)],
            "load_per_second": [None, *range(59)],
            "latency_p50_seconds": [0.0004] * 60,
            "latency_p99_seconds": [0.002] * 60,
        },
        **fields,
    }


def down(name: str, datacenter: str = "dc1", rack: str = "a", **fields: Any) -> dict[str, Any]:
    """A node that has been down for 14 minutes, and tells nothing any more."""
    unknown = dict.fromkeys(
        ("requests_per_second", "latency_p50_seconds", "latency_p99_seconds", "uptime_seconds")
    )
    gone = {"liveness": "down", "since": NOW - 848, "reason": "Connection refused", "led_ratio": 0}
    return node(name, datacenter, rack, **{**unknown, **gone, **fields})


def catching_up(name: str, datacenter: str = "dc1", rack: str = "a") -> dict[str, Any]:
    """A node that copies."""
    return node(name, datacenter, rack, state="WRITES_ONLY", led_ratio=0)


def datacenter(name: str, nodes: list[dict[str, Any]], parts: int = 3, **fields: Any) -> dict[str, Any]:
    """A datacenter in which each rack's nodes share the ring, in `parts` ranges."""
    own = [each for each in nodes if each["datacenter"] == name]
    racks = sorted({each["rack"] for each in own})
    ranges = []
    for part in range(parts):
        replicas = []
        for rack in racks:
            there = [each for each in own if each["rack"] == rack]
            replicas.append(there[part * len(there) // parts])
        replicas = replicas[part % len(racks) :] + replicas[: part % len(racks)]
        serving = [
            each["name"] for each in replicas if each["liveness"] == "up" and each["state"] == "NORMAL"
        ]
        ranges.append(
            {
                "first": SLOTS * part // parts,
                "last": SLOTS * (part + 1) // parts - 1,
                "replicas": [each["name"] for each in replicas],
                "leader": serving[0] if serving else None,
                "serving": len(serving),
                "writers": serving,
                "is_readable": len(serving) * 2 > len(replicas),
                "is_writable": len(serving) * 2 > len(replicas),
            }
        )
    needed = len(racks) // 2 + 1
    good = sum(each["last"] + 1 - each["first"] for each in ranges if each["is_readable"]) / SLOTS
    bare = sum(each["last"] + 1 - each["first"] for each in ranges if each["serving"] <= needed) / SLOTS
    return {
        "name": name,
        "racks": racks,
        "read_consistency": "DC_QUORUM",
        "write_consistency": "DC_QUORUM",
        "read_replicas_needed": needed,
        "write_replicas_needed": needed,
        "readable_ratio": good,
        "writable_ratio": good,
        "spare_replicas": min(each["serving"] for each in ranges) - needed,
        "without_spare_ratio": bare,
        "ranges": ranges,
        **fields,
    }


def document(*nodes: dict[str, Any], parts: int = 3, **fields: Any) -> dict[str, Any]:
    """What a node tells of a cluster of `nodes`."""
    everybody = list(nodes) or [node(f"node{at}", rack=f"rack{at}") for at in (1, 2, 3)]
    names = list(dict.fromkeys(each["datacenter"] for each in everybody))
    datacenters = [datacenter(name, everybody, parts) for name in names]
    is_whole = all(each["readable_ratio"] == 1 for each in datacenters)
    problems = [_is_down(each) for each in everybody if each["liveness"] == "down"]
    return {
        "format": 1,
        "time": NOW,
        "answered_by": everybody[0]["name"],
        "status": "critical" if not is_whole else "warning" if problems else "ok",
        "cluster": {
            "name": "shop",
            "version": "0.1.0",
            "partitioner": "slots",
            "hash_tag": "{}",
            "ring_size": SLOTS,
            "ring": "3e17354ec496757d",
            "is_agreed": True,
        },
        "datacenters": datacenters,
        "nodes": everybody,
        "problems": problems,
        "work": [],
        "hints": [],
        "slow_commands": [],
        "events": [],
        **fields,
    }


def _is_down(it: Mapping[str, Any]) -> dict[str, Any]:
    return {
        "kind": "node_down",
        "severity": "warning",
        "nodes": [it["name"]],
        "since": it["since"],
        "text": f"{it['name']} is down",
        "detail": "Connection refused. 33,688 hints are kept for it until 05:11.",
        "advice": "Start it under the same name, and it syncs with its peers:",
        "command": f"trio-dynomite cluster.toml --node {it['name']}",
    }


def warm_up(name: str, *peers: str, **fields: Any) -> dict[str, Any]:
    """A node that has copied 71 % of what it lacks."""
    return job("warm_up", name, *peers, slots_left=2376, remaining_seconds=41, **fields)


def job(kind: str, name: str, *peers: str, **fields: Any) -> dict[str, Any]:
    """Work under way."""
    return {
        "kind": kind,
        "node": name,
        "peers": list(peers),
        "began": NOW - 97,
        "slots": 8192,
        "slots_left": 2964,
        "records": 18_233,
        "bytes": 6_120_440,
        "remaining_seconds": 120,
        **fields,
    }


def hint(name: str, peer: str, **fields: Any) -> dict[str, Any]:
    """What a node keeps for another one."""
    return {
        "node": name,
        "peer": peer,
        "hints": 12_081,
        "hints_bytes": 2_585_334,
        "hints_oldest_seconds": 847.6,
        "hints_refused": 0,
        **fields,
    }


class Admin:
    """What an admin port answers, by its path, and what it was sent."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.answers: dict[str, Any] = {}
        """By path: JSON; or (status, JSON); or a function of the body that returns one of these."""
        self.posted: list[tuple[str, Any, str | None]] = []
        """Path, body and Authorization."""

    @property
    def at(self) -> str:
        """For `--at`."""
        return f"127.0.0.1:{self.port}"


@contextmanager
def serving(answers: Mapping[str, Any]) -> Iterator[Admin]:
    """An admin port on this machine."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.reply(None)

        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            admin.posted.append((self.path, body, self.headers["Authorization"]))
            self.reply(body)

        def reply(self, body: Any) -> None:
            answer = admin.answers.get(self.path, (404, {"error": f"there is no {self.path}"}))
            answer = answer(body) if callable(answer) else answer
            status, said = answer if isinstance(answer, tuple) else (200, answer)
            data = said if isinstance(said, bytes) else json.dumps(said).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        def log_message(self, *_: Any) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.daemon_threads = True
    admin = Admin(server.server_port)
    admin.answers.update(answers)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield admin
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
