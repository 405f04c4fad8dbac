#!/bin/sh
# Runs Python with a native core that gcc's sanitizers watch: a mistake with memory, or anything that C leaves
# undefined, ends the process and names the line. The arguments are Python's:
#   sh scripts/sanitized.sh -m pytest -s tests/conformance/test_native.py      (-s: else pytest keeps the report)
# That core is in build/sanitized, and is compiled again when it has changed. Needs gcc, and .venv as ./test makes it.
set -eu
cd "$(dirname "$0")/.."

export TRIO_DYNOMITE_NATIVE="$PWD/build/sanitized"
python="${VENV:-.venv}/bin/python"
# -fno-wrapv: an overflow is defined in the usual core, and a mistake all the same.
CC=gcc CFLAGS="-O0 -g1 -fno-omit-frame-pointer -fno-wrapv -fsanitize=address,undefined -fno-sanitize-recover" \
    "$python" hatch_build.py "$TRIO_DYNOMITE_NATIVE"

# Python is not compiled for sanitizers, so their runtime has to be loaded first. PYTHONMALLOC: Python's own allocator
# would hide small objects from it. detect_leaks: Python frees little at its end.
LD_PRELOAD="$(gcc -print-file-name=libasan.so)" PYTHONMALLOC=malloc ASAN_OPTIONS=detect_leaks=0 \
    UBSAN_OPTIONS=print_stacktrace=1 exec "$python" "$@"
