"""The commands that the core takes, by name. They are made from the specs of `commands/table.py`."""

cimport cython
from libc.stdint cimport uint8_t

from trio_dynomite.native.collections cimport key_finder_of, on_collection_of
from trio_dynomite.native.commands cimport ALL, ARRAY, NEVER, SUM, native_of
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request

cdef enum:
    NAME_MAX = 32

_FORMS = {"ping": PING, "multi": MULTI, "exec": EXEC, "\0transaction": TRANSACTION}
_FORMS |= dict.fromkeys(["publish", "unwatch", "watch"], SESSION)
_MANY = {"SUM": SUM, "GATHER": ARRAY, "SCATTER": ALL}


@cython.final
cdef class Command:
    """The fields of a spec that the core needs."""

    def __init__(self, spec, *, bint is_regular, bint is_internal, bint is_quick) -> None:
        """`is_regular`: its spec says where its keys are, and nodes run it as clients send it."""
        self.spec, self.name = spec, spec.name.encode()
        self.form = _FORMS.get(spec.name, REGULAR if is_regular else IRREGULAR)
        self.least, self.most = abs(spec.arity), _most_arguments(spec)
        self.first, self.last, self.step = spec.first, spec.last, spec.step
        self.writes, self.has_one_key = spec.write, spec.has_one_key
        self.announces, self.write_kind = spec.announces, spec.write_kind
        self.runs_script = "scripting" in spec.categories
        # The core splits only requests that end with their keys. JSON.MGET has a path behind them.
        self.many = _MANY.get(spec.routing.name, NEVER) if spec.last == -1 else NEVER
        self.native, self.on_collection = native_of(self.name), on_collection_of(self.name)
        self.find_keys = key_finder_of(self.name)
        self.is_internal, self.is_quick = is_internal, is_quick or (self.native != NULL and not is_internal)


@cython.final
cdef class Commands:
    """The commands of one core."""

    def __init__(self, list commands not None) -> None:
        cdef Command command
        cdef size_t at
        if len(commands) > PLACES // 2:
            raise ValueError(f"the core has no room for {len(commands)} commands")
        self.entries, self.by_name = commands, {}
        for number, command in enumerate(commands):
            command.number = number
            self.by_name[command.spec.name] = command
            if b"|" not in command.name:  # a subcommand is found by its container
                at = _hash(command.name, len(command.name))
                while self.places[at]:
                    at = (at + 1) % PLACES
                self.places[at] = number + 1
        self.multi, self.exec = self.by_name["multi"], self.by_name["exec"]
        self.transaction, self.evalsha = self.by_name["\0transaction"], self.by_name["evalsha"]

    def withhold(self, names) -> None:
        """Leave these commands to Python, and take all others again."""
        cdef Command command
        for command in self.entries:
            command.most = 0 if command.spec.name in names else _most_arguments(command.spec)

    cdef Command find(self, Request* request):
        """Return the command of a request; None if there is none, or if the number of arguments is wrong."""
        cdef Command command
        cdef size_t at
        if request.sizes[0] > NAME_MAX:
            return None
        at = _hash(request.args[0], request.sizes[0])
        while self.places[at]:
            command = <Command>self.entries[self.places[at] - 1]
            if <size_t>len(command.name) == request.sizes[0] and _is(request.args[0], command.name, request.sizes[0]):
                return command if command.least <= request.count <= command.most else None
            at = (at + 1) % PLACES
        return None


cdef inline size_t _hash(const uint8_t* name, size_t size) noexcept nogil:
    cdef size_t hashed = 0, at
    for at in range(size):
        hashed = hashed * 31 + (name[at] | 32)
    return hashed % PLACES


cdef inline bint _is(const uint8_t* word, const uint8_t* name, size_t size) noexcept nogil:
    """Whether `word` is `name` in any case."""
    cdef size_t at
    for at in range(size):
        if word[at] != name[at] and not (c"A" <= word[at] <= c"Z" and word[at] | 32 == name[at]):
            return False
    return True


cdef int _most_arguments(spec) except -1:
    return spec.arity if spec.arity > 0 else ARGUMENTS_MAX
