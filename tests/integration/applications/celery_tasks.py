"""Celery with one node as its broker and another for results: the application that the worker loads."""

from celery import Celery
from place import outage, url

app = Celery("job", broker=url(0), backend=url(1))
tried: list[int] = []


@app.task
def add(one: int, two: int) -> int:
    return one + two


@app.task
def interrupted(number: int) -> int:
    outage("celery worker")
    return number


@app.task
def total(numbers: list[int]) -> int:
    return sum(numbers)


@app.task(bind=True)
def stubborn(self: object) -> int:
    """Succeeds at the third attempt."""
    tried.append(1)
    if len(tried) < 3:
        raise self.retry(countdown=0.1)  # type: ignore[attr-defined]
    return len(tried)
