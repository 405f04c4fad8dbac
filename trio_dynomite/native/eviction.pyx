"""Eviction before the writes of the core, as in `coordinator/limits/eviction.py`."""

cimport cython
from libc.stdint cimport int64_t
from libc.string cimport memcmp

from trio_dynomite.data.databases import RESTORING

from trio_dynomite.native.buffers cimport add, release
from trio_dynomite.native.clients cimport ReplicaSet
from trio_dynomite.native.keys cimport HIDDEN_MARK, mark_size
from trio_dynomite.native.keyspace cimport EVICTED, Keyspace, is_live
from trio_dynomite.native.placing cimport Placer
from trio_dynomite.native.records cimport IS_OBJECT, Entry, key_of
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.usage cimport Judge, Usage

cdef enum:
    BEFORE_A_WRITE = 20
    BYTES_A_KEY = 32

cdef bytes _RESTORING = RESTORING


@cython.final
cdef class Evictor(Judge):
    """Evicts the keys of one node."""

    def __init__(self, Placer placer not None, owner, sender) -> None:
        """`owner` is the `Eviction` of the Python code. `sender` sends the batches of replica sets."""
        self.placer, self.keyspace, self.owner, self.sender = placer, placer.keyspace, owner, sender

    def __dealloc__(self) -> None:
        release(&self.key)

    cdef bint allows(self, Entry* entry) except -1:
        """Whether this node may evict a key now."""
        self.placer.ring.locate(key_of(entry), entry.key_size, &self.place)
        if not (<ReplicaSet>self.placer.replica_sets[self.place.replica_set]).is_ready():
            return False
        if mark_size(key_of(entry), entry.key_size) == HIDDEN_MARK:
            return False  # a hidden name, whose database has ten digits
        if entry.key_size == len(_RESTORING) and not memcmp(key_of(entry), <const char*>_RESTORING, entry.key_size):
            return False
        if self.keyspace.is_locked(key_of(entry), entry.key_size):
            if self.owner.is_held((<const char*>key_of(entry))[:entry.key_size]):
                return False
        if entry.form & IS_OBJECT:
            return not 0 < self.keyspace.table.record(entry)[3] <= self.keyspace.now_ms
        return is_live(entry, self.keyspace.now_ms)

    cdef int make_room(self, Request* request) except -1:
        """Free this node's share of the excess, or a part of it. Return how many keys were evicted."""
        cdef Keyspace keyspace = self.keyspace
        cdef Usage usage = keyspace.usage
        cdef int64_t excess = usage.excess(), most = 0
        cdef int64_t left = excess - max(1, <int64_t>(excess * <double>self.owner.share))
        cdef int evicted = 0, at
        cdef Entry* entry
        cdef ReplicaSet replica_set
        for at in range(request.count):
            most += request.sizes[at]
        most = BEFORE_A_WRITE + most // BYTES_A_KEY
        self.has_effects = False
        while evicted < most and usage.excess() > left:
            entry = usage.choose(self, keyspace.now_ms)
            if entry == NULL:
                break
            self.key.size = 0
            add(&self.key, key_of(entry), entry.key_size)
            add(&self.key, b"", 1)  # so that an empty key has an address, too
            replica_set = <ReplicaSet>self.placer.replica_sets[self.place.replica_set]
            if replica_set.effects is None and not replica_set.is_alone:
                replica_set.effects = replica_set.owner.batch.effects
            keyspace.effects = replica_set.effects
            keyspace.put(self.place.slot, self.key.data, self.key.size - 1, NULL, 0, 0)
            keyspace.effects = None
            keyspace.event(EVICTED, "evicted", self.key.data, self.key.size - 1)
            if not replica_set.is_dirty and replica_set.effects is not None:
                replica_set.is_dirty = self.has_effects = True
                self.sender.dirty.append(replica_set.owner)
            evicted += 1
        self.owner.evicted += evicted
        return evicted
