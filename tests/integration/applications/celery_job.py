"""Celery: a worker in a process of its own does a chord, a retried task, a task for later, a revoked one."""

import subprocess
import sys

from celery import chord, group
from celery_tasks import add, app, interrupted, stubborn, total
from place import outage

WORKER = ["worker", "--pool=solo", "--loglevel=warning", "--without-mingle", "--without-gossip"]

with subprocess.Popen([sys.executable, "-m", "celery", "-A", "celery_tasks", *WORKER]) as worker:
    try:
        assert add.delay(1, 2).get(timeout=60) == 3
        together = group(add.s(number, number) for number in range(10))
        assert together.apply_async().get(timeout=60) == [2 * number for number in range(10)]
        assert chord([add.s(number, 1) for number in range(10)])(total.s()).get(timeout=60) == 55
        assert (add.s(1, 1) | add.s(3)).apply_async().get(timeout=60) == 5
        assert stubborn.delay().get(timeout=60) == 3
        assert add.apply_async((4, 4), countdown=0.3).get(timeout=60) == 8
        pong = app.control.inspect(timeout=60, limit=1).ping()
        assert [list(answer) for answer in pong.values()] == [["ok"]]
        results = [interrupted.delay(number) for number in range(10)]
        outage("celery")
        assert [result.get(timeout=60) for result in results] == list(range(10))
    finally:
        worker.terminate()
