"""The class of `entries.pyx` that Python code uses. It has the methods of `StreamBody.entries`."""

class Entries:
    size: int
    text_count: int
