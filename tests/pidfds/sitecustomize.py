"""Releases 0.2 to 0.4 watch a storage server through a pidfd, which conda-forge's Python lacks."""

import ctypes
import os
import signal

_SEND_SIGNAL, _OPEN = 424, 434
"""The system calls have these numbers on x86-64 and on ARM64."""


def _call(*arguments):
    result = ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, arguments))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


if not hasattr(os, "pidfd_open"):
    os.pidfd_open = lambda pid, flags=0: _call(_OPEN, pid, flags)
    signal.pidfd_send_signal = lambda pidfd, sent: _call(_SEND_SIGNAL, pidfd, sent, 0, 0)
