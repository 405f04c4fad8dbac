"""Add jobs to an rq queue, then have workers do them. Print the seconds that this takes."""

import os
import sys
import time
from multiprocessing import get_context
from typing import Any

import redis
from rq import Queue, SimpleWorker


class Tagging(redis.Connection):
    """Gives rq's keys a hash tag, for which rq has no setting."""

    def send_packed_command(self, command: Any, check_health: bool = True) -> None:
        """Replace the prefix by one of the same length."""
        parts = [bytes(part).replace(b"\r\nrq:", b"\r\n{r}") for part in command]
        super().send_packed_command(parts, check_health)


def queue_at(port: str) -> Queue:
    """Connect to the queue through one node."""
    form = Tagging if os.environ["TAGGED"] else redis.Connection
    pool = redis.ConnectionPool(connection_class=form, host="127.0.0.1", port=int(port))
    return Queue("jobs", connection=redis.Redis(connection_pool=pool))


def work(producer: str, consumer: str, jobs: int) -> None:
    """Add some jobs, and do jobs until none is left."""
    adding, taking = queue_at(producer), queue_at(consumer)
    for number in range(jobs):
        adding.enqueue(abs, number)
    SimpleWorker([taking], connection=taking.connection).work(burst=True, logging_level="ERROR")


if __name__ == "__main__":
    ports, count, each = os.environ["PORTS"].split(), *map(int, (os.environ["JOBS"], os.environ["WORKERS"]))
    finished = queue_at(ports[0]).finished_job_registry
    before, start_s = len(finished), time.monotonic()
    with get_context("fork").Pool(each) as workers:
        workers.starmap(work, [(*ports, count // each)] * each)
        workers.close()  # rq's handler of SIGTERM can leave the pool's lock taken
        workers.join()
    sys.stdout.write(f"{time.monotonic() - start_s}\n")
    assert len(finished) - before == count // each * each
