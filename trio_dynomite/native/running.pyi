"""The class of `running.pyx` that Python code uses."""

from collections.abc import Callable

from trio_dynomite.native.placing import Placer

class Runner:
    def __init__(
        self,
        placer: Placer,
        executor: object,
        sender: object,
        eviction: object,
        notice: Callable[[], None],
        not_read: object,
    ) -> None: ...
