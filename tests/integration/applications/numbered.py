"""What the numbered jobs in Python share. `test_numbered_jobs.py` describes their programs."""

import os

QUEUE = os.environ["QUEUE"]
TIMEOUT_S = float(os.environ["TIMEOUT"]) if "TIMEOUT" in os.environ else None


def note(number: int) -> int:
    """Note that a job has run, outside the database."""
    with open(os.environ["DONE"], "a", encoding="ascii") as done:
        done.write(f"{number}\n")
    return number
