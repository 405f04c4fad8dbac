"""rq: a worker takes jobs from two queues, one depends on another, one fails, one is for later."""

from datetime import timedelta

import redis
from place import HOST, PORTS, until
from rq import Queue, Worker
from rq.job import Job, JobStatus
from rq_tasks import double, fail, interrupted


class QuickWorker(Worker):
    """Listens for commands in short steps: rq's last a minute, and its end may have to wait for one."""

    def subscribe(self) -> None:
        self.pubsub = self.connection.pubsub()
        self.pubsub.subscribe(**{self.pubsub_channel_name: self.handle_payload})
        self.pubsub_thread = self.pubsub.run_in_thread(sleep_time=0.2, daemon=True)


here, there = (redis.Redis(HOST, port) for port in (PORTS[0], PORTS[2]))
high, low = Queue("high", connection=here), Queue("low", connection=here)
first = high.enqueue(double, 21)
second = low.enqueue(double, 5, depends_on=first)
failing = low.enqueue(fail)
later = low.enqueue_in(timedelta(seconds=1), double, 7)
assert QuickWorker(["high", "low"], connection=there).work(
    burst=True, with_scheduler=True, logging_level="WARNING"
)

assert Job.fetch(first.id, connection=here).return_value() == 42
assert second.return_value() == 10
assert failing.get_status() is JobStatus.FAILED
assert "on purpose" in failing.latest_result().exc_string
assert len(low.failed_job_registry) == 1


def done_later() -> int | None:
    QuickWorker(["low"], connection=there).work(burst=True, with_scheduler=True, logging_level="WARNING")
    return later.return_value()  # type: ignore[no-any-return]


assert until(done_later, "the job for later") == 14

jobs = [high.enqueue(interrupted, number) for number in range(5)]
assert QuickWorker(["high"], connection=there).work(burst=True, logging_level="WARNING")
assert [job.return_value() for job in jobs] == list(range(5))
