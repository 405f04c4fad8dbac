"""Numbered jobs with rq. One worker forks for each job, and the other does not."""

import sys

import redis
from numbered import QUEUE, TIMEOUT_S, note
from place import HOST, PORTS, until
from rq import Queue, SimpleWorker, Worker

connection = redis.Redis(HOST, PORTS[0], **({"socket_timeout": TIMEOUT_S} if TIMEOUT_S else {}))
queue = Queue(QUEUE, connection=connection)

if sys.argv[1] == "work":
    (Worker, SimpleWorker)[int(sys.argv[2])]([queue], connection=connection).work(logging_level="WARNING")
else:
    jobs = [queue.enqueue(note, int(line), result_ttl=86400) for line in sys.stdin]
    finished, failed = queue.finished_job_registry, queue.failed_job_registry
    until(lambda: len(finished) + len(failed) >= len(jobs), "all jobs have ended")
    assert (len(finished), len(failed), len(queue)) == (len(jobs), 0, 0)
