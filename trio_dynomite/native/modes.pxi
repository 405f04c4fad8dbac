# Clients that watch keys, track them, or are within a transaction. A part of `core.pyx`.
#
# Their state stays in their sessions. So Python can take over at any request, and the core only calls it.

cdef bint _answer_in_session(Core core, Client client, const uint8_t* at, Request* request) except -1:
    """Let the session answer the request at `at` now (`server/shortcuts.py`). Return False if it cannot."""
    cdef Command command = core.placer.commands.find(request)
    cdef Tallies tallies = core.tallies
    cdef bint is_queued = client.is_queueing
    if command is None or client.division is not None or not core.placer.is_within_limits(request):
        return False
    core.runner.to_python()
    cdef bytes reply = core.shortcut(client.session, client, arguments_of(request))
    if reply is None:
        return False
    add(&client.out, <const char*>reply, len(reply))
    client.last = command
    if is_queued:  # EXEC counts it as a command
        tallies.count_requests(client, 1)
    else:
        tallies.count(command)
        tallies.lap(client, at, request.end - at)
    return True


cdef inline bint _is_for_session(Command asked, Request* request, const uint8_t* end) noexcept:
    """Whether a request is one of `_answer_in_session`. MULTI is, if its commands have yet to come."""
    return asked is not None and (asked.form == SESSION or (asked.form == MULTI and request.end == end))


cdef int _need_in_mode(Core core, Client client, Command asked, ReplicaSet replica_set, Request* request) except? -100:
    """As `Core._need`. No reply may wait: an invalidation could overtake it."""
    if asked.form != REGULAR or client.division is not None or replica_set is core.placer.several:
        return DECLINED
    if client.is_watching and not asked.writes and not _is_as_new_as_versions(core, client, replica_set):
        return DECLINED
    return DECLINED if core._need(client, replica_set, request) else 0


cdef bint _is_as_new_as_versions(Core core, Client client, ReplicaSet replica_set) except -1:
    """Whether this node answers reads as `atomic.versions` promises: as the primary, at the write level."""
    cdef int acks = replica_set.acks[client.write_level]
    return acks == 0 or (acks > 0 and client.write_level == DC_QUORUM and core._is_leased(replica_set))


cdef int _remember(Client client, Request* request) except -1:
    """Have the keys of a read tracked, after its reply: that may invalidate others."""
    cdef size_t marked = 0 if client.prefix is None else len(client.prefix)
    cdef list keys = []
    cdef int at = request.first
    while at <= request.last:
        keys.append(request.args[at][marked:request.sizes[at]])
        at += request.step
    client.remember(keys)
    return 0
