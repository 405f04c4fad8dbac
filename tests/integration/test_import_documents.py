"""What `import` does with documents that lose digits, that are large and busy, or that no node can read."""

import json
from pathlib import Path
from random import Random

import pytest

from tests.documents import ENCODINGS, payload
from tests.integration import forking
from tests.integration.moving import following, outcome_of, run, serving, stop
from tests.integration.test_json import MODULE, SINGLE, needs_module, rdb
from tests.integration.test_modules import sections
from tests.servers import VALKEY, binary_of
from trio_dynomite.testing.local import HOST, wait_until

pytestmark = pytest.mark.integration
LONG = "123456789012345678901234567890"
NUMBERS = {
    "long": payload(3, b'{"id":%b}' % LONG.encode()),
    "negative": payload(3, b"[-9223372036854775809]"),
    "fitting": payload(3, b'[18446744073709551615, -0, 1E2, 1.50, 1e30, "%b"]' % LONG.encode()),
    **ENCODINGS,
}


def test_import_names_the_documents_that_were_rounded(make_cluster, tmp_path):
    node = make_cluster(SINGLE)["node1"]
    (tmp_path / "dump.rdb").write_bytes(rdb(NUMBERS))

    done = forking.run("import", str(tmp_path / "dump.rdb"), f"{HOST}:{node.port}")

    assert (done.returncode, node.command("DBSIZE")) == (1, len(NUMBERS))
    named = "2 documents have integers beyond 64 bits, which were rounded:\n  long (database 0)\n  negative ("
    assert named in done.stdout


@needs_module
def test_module_of_the_storage_server_rounds_nothing(make_cluster, tmp_path):
    node = make_cluster(SINGLE, sections(tmp_path, binary_of(VALKEY), Path(MODULE)))["node1"]
    (tmp_path / "dump.rdb").write_bytes(rdb({"long": NUMBERS["long"]}))

    done = forking.run("import", str(tmp_path / "dump.rdb"), f"{HOST}:{node.port}")

    assert (done.returncode, node.command("JSON.GET", "long", ".id")) == (0, LONG.encode()), done.stdout


@needs_module
def test_busy_document_skips_copies_but_not_the_last(make_cluster, hold_ports, tmp_path):
    node, (port,) = (cluster := make_cluster(SINGLE))["node1"], hold_ports(1)
    rng, rounds = Random(1), 40
    large = json.dumps({"n": 0, "rows": [{"id": rng.random()} for _ in range(20_000)]})
    with serving(VALKEY, tmp_path / "source", port, "--loadmodule", MODULE) as source:
        source.execute_command("JSON.SET", "large", ".", large)
        with following(port, cluster) as running:
            assert outcome_of(running)["is_complete"]
            for number in range(1, rounds + 1):
                run(source, "JSON.NUMINCRBY large .n 1;INCR small")
                wait_until(lambda number=number: node.command("GET", "small") == b"%d" % number, "the other")
            wait_until(lambda: node.command("JSON.GET", "large", ".n") == b"%d" % rounds, "the pause ends")
            run(source, f"JSON.NUMINCRBY large .n 1;JSON.SET long . {LONG}")
            code, status = stop(running)

    assert node.command("JSON.GET", "large", ".n") == b"%d" % (rounds + 1)
    assert status["copied_whole"] < rounds
    assert (code, [one["key"] for one in status["rounded"]], status["overwritten"]) == (1, ["long"], 0)
