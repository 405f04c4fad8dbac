"""Numbered jobs with Celery."""

import sys

from celery import Celery
from numbered import QUEUE, TIMEOUT_S, note
from place import url

app = Celery("numbered", broker=url(0), backend=url(0))
app.conf.task_default_queue = QUEUE
if TIMEOUT_S:
    app.conf.broker_transport_options = {"socket_timeout": TIMEOUT_S}
job = app.task(note)

if sys.argv[1] == "work":
    app.worker_main(["worker", "--concurrency=2", "--loglevel=warning", f"--hostname=worker{sys.argv[2]}"])
else:
    results = [job.delay(int(line)) for line in sys.stdin]
    assert [result.get(timeout=60) for result in results] == list(range(len(results)))
