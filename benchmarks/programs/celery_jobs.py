"""For each line of input, runs jobs for so many seconds, and prints their number and the time (`../jobs.py`).

A worker has 16 processes. The producer sends the next job when it has a result.
"""

import os
import subprocess
import sys
import time
from collections import deque

from celery import Celery

AT_ONCE = 16
URL = f"redis://127.0.0.1:{os.environ['PORT']}/0"
app = Celery("jobs", broker=URL, backend=URL)


@app.task(name="double")
def double(number: int) -> int:
    """The job."""
    return 2 * number


def run(seconds: float) -> int:
    """Keep jobs under way for this time, and return their number."""
    under_way, count, end_s = deque(), 0, time.perf_counter() + seconds
    while under_way or not count:
        while len(under_way) < AT_ONCE and (not count or time.perf_counter() < end_s):
            under_way.append(double.delay(count))
            count += 1
        under_way.popleft().get(timeout=40)
    return count


if __name__ == "__main__":
    worker = f"-m celery -q -A celery_jobs worker -c {AT_ONCE} --without-mingle --without-gossip"
    subprocess.Popen([sys.executable, *worker.split()], stdout=subprocess.DEVNULL)
    run(0)
    for line in sys.stdin:
        began_s = time.perf_counter()
        sys.stdout.write(f"{run(float(line))} {time.perf_counter() - began_s}\n")
        sys.stdout.flush()
