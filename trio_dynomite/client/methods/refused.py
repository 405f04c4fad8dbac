"""The methods of redis-py that only raise an error, which says what to use instead."""

from typing import NoReturn

from trio_dynomite.client.commands import lookup


class RefusedMethods:
    """Commands that would change a connection which all callers share, and those that redis-py lacks, too."""

    def auth(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use the settings `username` and `password`."""
        lookup(["AUTH"])

    def client_reply(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use a pipeline, which waits only once."""
        lookup(["CLIENT", "REPLY"])

    def client_tracking(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use the setting `cache`."""
        lookup(["CLIENT", "TRACKING"])

    def client_tracking_off(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use the setting `cache`."""
        lookup(["CLIENT", "TRACKING"])

    def client_tracking_on(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use the setting `cache`."""
        lookup(["CLIENT", "TRACKING"])

    def monitor(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use `redis-cli monitor`."""
        lookup(["MONITOR"])

    def quit(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use the end of the client's `with` block."""
        lookup(["QUIT"])

    def readonly(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use `at("DC_ONE")`."""
        lookup(["READONLY"])

    def readwrite(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use `at("DC_QUORUM")`."""
        lookup(["READWRITE"])

    def reset(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use a new client."""
        lookup(["RESET"])

    def select(self, *arguments: object, **options: object) -> None:
        """Raises DataError, because callers share connections. Use the setting `db`."""
        lookup(["SELECT"])

    def command_docs(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("command_docs")

    def debug_segfault(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("debug_segfault")

    def failover(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("failover")

    def hello(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("hello")

    def latency_doctor(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("latency_doctor")

    def latency_graph(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("latency_graph")

    def latency_histogram(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("latency_histogram")

    def memory_doctor(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("memory_doctor")

    def memory_help(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("memory_help")

    def script_debug(self, *arguments: object, **options: object) -> NoReturn:
        """Raises NotImplementedError, as in redis-py."""
        raise _unimplemented("script_debug")


def _unimplemented(name: str) -> NotImplementedError:
    return NotImplementedError(f"as in redis-py, {name} is not implemented; use execute_command")
