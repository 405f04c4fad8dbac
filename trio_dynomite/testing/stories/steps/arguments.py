"""The kinds of words that steps take. `proofreading.py` checks them, so a step can rely on its annotations.

A `Literal` is a choice of words, and a plain `str` is any word."""

from typing import Annotated

Node = Annotated[str, "NODE"]
"""One that the story has by then."""
NewNode = Annotated[str, "NEW-NODE"]
ListedNode = Annotated[str, "OLD-OR-NEW-NODE"]
Label = Annotated[str, "LABEL"]
"""Of an earlier backup."""
NewLabel = Annotated[str, "NEW-LABEL"]
Seconds = Annotated[str, "SECONDS"]
Offset = Annotated[str, "SECONDS-AHEAD"]
Interval = Annotated[str, "INTERVAL"]
Level = Annotated[str, "LEVEL"]
Event = Annotated[str, "EVENT"]
Problem = Annotated[str, "PROBLEM"]
Weight = Annotated[str, "NODE=WEIGHT"]
Field = Annotated[str, "KEY=VALUE"]
"""Of a `[[nodes]]` table."""
