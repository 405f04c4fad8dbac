"""Job queues notice nothing when other nodes than their own fail, or when their home datacenter moves.

Each library has one program. With `work NUMBER`, it is a worker that appends the numbers of its jobs to the
file `DONE`. With `add`, it adds a job for each line of its input, and at the end of that fails unless the
library takes all for successful.

`QUEUE_JOBS=5000` lets each fault strike each other node, with the default timeouts of nodes and libraries.
Two datacenters then run as many jobs.
"""

import os
import re
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from itertools import count, product
from pathlib import Path

import pytest
from attrs import define

from benchmarks.six_nodes import SixNodes, TwoDatacenters
from benchmarks.slots import primaries
from tests.integration import others
from trio_dynomite.cli.launch.command_line import run
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.testing.local import PATIENCE_S, LocalNode, wait_until
from trio_dynomite.topology.partitioner import redis_slot

IS_LONG = "QUEUE_JOBS" in os.environ
JOBS = int(os.environ.get("QUEUE_JOBS", "135"))
LIBRARIES = {
    "celery": ("applications/celery_numbered.py", "{}"),
    "bullmq": ("node/bullmq_numbered.mjs", "bull:{}:marker"),
    "rq": ("applications/rq_numbered.py", "rq:queue:{}"),
    "sidekiq": ("applications/sidekiq_numbered.rb", "queue:{}"),
}
"""The program of each, and the key on which its workers block."""
_PATIENT = {"down_after": "4s", "request": "30s", "connect": "4s", "script": "10s"}
"""A slow node must not count as a second fault."""

pytestmark = [pytest.mark.integration, pytest.mark.ends_within(240 + JOBS // 2)]


@define
class Jobs:
    """The processes of one library. The first adds the jobs."""

    folder: Path
    processes: list[subprocess.Popen[bytes]]
    added: int = 0

    @property
    def output(self) -> str:
        return (self.folder / "output").read_text(errors="replace")

    def done(self) -> list[int]:
        return sorted(map(int, (self.folder / "done").read_text().split()))

    def add(self, more: int) -> None:
        self.processes[0].stdin.write(b"".join(b"%d\n" % (self.added + at) for at in range(more)))
        self.added += more

    def wait_done(self, *, but: int = 0) -> None:
        def has_run() -> bool:
            assert all(process.poll() is None for process in self.processes), "a process has exited"
            return len(set(self.done())) >= self.added - but

        wait_until(has_run, f"{self.added - but} jobs have run", timeout_s=2 * PATIENCE_S + JOBS / 10)

    def assert_each_has_run_once(self) -> None:
        producer, *workers = self.processes
        producer.stdin.close()

        assert producer.wait() == 0
        assert [worker.poll() for worker in workers] == [None, None]
        assert self.done() == list(range(JOBS))
        assert not re.findall(r"\b(?:UNKNOWN|NOREPLICAS|TIMEOUT|CLUSTERDOWN) .*", self.output)


@contextmanager
def running(program: str, folder: Path, queue: str, nodes: Sequence[LocalNode]) -> Iterator[Jobs]:
    """A producer and two workers, each at its node."""
    variables = {"QUEUE": queue, "DONE": str(folder / "done")} | ({} if IS_LONG else {"TIMEOUT": "600"})
    jobs, command = Jobs(folder, []), others.command_for(program)
    (folder / "done").touch()
    with ExitStack() as stack:
        output = stack.enter_context((folder / "output").open("ab"))
        stack.callback(lambda: print(f"The logs are in {folder}\n{jobs.output[-6000:]}"))
        for role, node in zip(("add", "work 0", "work 1"), nodes, strict=True):
            process = subprocess.Popen(
                [*command, *role.split()],
                bufsize=0,
                env={**os.environ, **variables, "PORTS": str(node.port)},
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
                process_group=0,
            )
            jobs.processes.append(stack.enter_context(process))
            stack.callback(kill_with_children, process)
        yield jobs


def kill_with_children(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def strike(cluster: SixNodes, jobs: Jobs, victims: list[LocalNode], home: LocalNode) -> None:
    """Jobs are under way when each fault begins, while it lasts, and when it ends."""
    faults = list(product(victims, (cluster.kill, cluster.hang, cluster.cut_off)))
    share = JOBS // (3 * len(faults))
    for victim, fault in faults:
        print(f"{fault.__name__} {victim.name} after {jobs.added} jobs")
        jobs.add(share)
        jobs.wait_done(but=2 * share // 3)
        fault(victim)
        jobs.add(share)
        jobs.wait_done()
        wait_until(lambda victim=victim: not home.sees(victim.name), f"{victim.name} is missed")
        jobs.add(share)
        cluster.mend()
    jobs.add(JOBS - jobs.added)
    jobs.wait_done()


@pytest.mark.sampled
@pytest.mark.parametrize("library", LIBRARIES)
def test_each_job_runs_once_while_other_nodes_fail(library: str, tmp_path: Path) -> None:
    """The first victim is both the transaction coordinator and the primary of the queue."""
    program, key = LIBRARIES[library]
    sections = {"storage": {"path": str(tmp_path / "data")}, "timeouts": {} if IS_LONG else _PATIENT}
    with SixNodes(sections, tmp_path) as cluster:
        of_slot = primaries(cluster)
        first = of_slot[redis_slot(commit_log_of("dc1"))]
        names = (f"jobs{number}" for number in count())
        queue = next(name for name in names if of_slot[redis_slot(key.format(name).encode())] is first)
        rest = [node for node in cluster if node is not first]
        home = rest.pop(list(LIBRARIES).index(library))  # some are replicas of the queue, and some are not
        with running(program, tmp_path, queue, [home] * 3) as jobs:
            strike(cluster, jobs, [first, *rest] if IS_LONG else [first], home)
            jobs.assert_each_has_run_once()


@pytest.mark.thorough
@pytest.mark.parametrize("library", ["celery", "bullmq"])
def test_each_job_runs_once_with_workers_in_two_datacenters(library: str, tmp_path: Path) -> None:
    """The producer is in the east, and begins far from the home."""
    sections = {
        "homes": {"default": "west"},
        "admin": {"open_changes": True},
        "timeouts": {} if IS_LONG else _PATIENT,
    }
    with TwoDatacenters(sections) as cluster:
        nodes = [cluster[name] for name in ("node4", "node2", "node5")]
        with running(LIBRARIES[library][0], tmp_path, "jobs", nodes) as jobs:
            for home in ("east", "west"):
                jobs.add(JOBS // 3)
                jobs.wait_done(but=JOBS // 6)
                assert run(["home", home, "--file", str(cluster.directory / "cluster.toml")]) == 0
            jobs.add(JOBS - jobs.added)
            jobs.wait_done()
            jobs.assert_each_has_run_once()
