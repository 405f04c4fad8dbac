#!/bin/sh
# Makes .venv, or the place that $VENV names, with this package (editable) and the dependency groups given as
# arguments. Those are for tests, and get the versions of scripts/versions.txt; with VERSIONS=newest or VERSIONS=lowest
# what pyproject.toml allows.
# $PYTHON names the Python to try first for a new environment.
# Does nothing when that was done before for the same pyproject.toml in the same place; compiles the native core again
# when it has changed.
set -eu
cd "$(dirname "$0")/.."

venv="${VENV:-.venv}"
stamp="$venv/.installed${*:+-}$(echo "$*" | tr ' ' '-')"
versions=any
if [ $# -gt 0 ]; then versions="${VERSIONS:-locked}"; fi
wanted="$(cat pyproject.toml scripts/venv.sh scripts/versions.* | cksum) $PWD $versions"
core="$(cat hatch_build.py trio_dynomite/native/*.pyx trio_dynomite/native/*.px[di] | cksum)"
unfinished="$venv/.unfinished"
began="$venv/.began"

count() {
    ls -d "$@" 2>/dev/null | wc -l
}

# hatch_build.py compiles in a temporary directory beside the sources. An older one is left from an interrupted run.
progress() {
    work=$(find trio_dynomite/native -type d -name 'tmp*' -newer "$began" 2>/dev/null || true)
    if [ -z "$work" ]; then
        echo "pip fetches and installs packages"
    elif [ "$(count "$work"/*.so)" -eq 0 ]; then
        echo "translating the native core to C"
    else
        echo "compiling the native core, module $(count "$work"/*.so) of up to $(count trio_dynomite/native/*.pyx)"
    fi
}

# pip is quiet: say how far it is.
tell() {
    seconds=0
    while sleep 10 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
        seconds=$((seconds + 10))
        echo "  $seconds s: $(progress)" >&2
    done
}

install() {
    export PIP_CONSTRAINT="$venv/versions.txt" PIP_BUILD_CONSTRAINT="$venv/versions.txt"
    touch "$began"
    tell &
    teller=$!
    result=0
    "$venv/bin/python" -m pip install --quiet --disable-pip-version-check "$@" >&2 || result=$?
    kill "$teller" 2>/dev/null || true
    return "$result"
}

recent='import sys; sys.exit(sys.version_info < (3, 14))'
has_headers='import os, sys, sysconfig; sys.exit(not os.path.exists(sysconfig.get_path("include") + "/Python.h"))'

# The first Python that is recent enough and can do what the argument says. rocksdict has no build for 3.15.
find_python() {
    for python in ${PYTHON-} python3.14 python3 python; do
        if "$python" -c "$1; $recent" 2>/dev/null; then return; fi
    done
    return 1
}

make_venv() {
    if find_python "import ensurepip"; then
        echo "Making $venv with $python" >&2
        "$python" -m venv --clear "$venv"
    elif find_python "import pip, venv"; then
        echo "Making $venv with $python, and its pip" >&2
        "$python" -m venv --clear --without-pip "$venv"
        "$python" -m pip --python "$venv/bin/python" install --quiet --disable-pip-version-check pip >&2
    elif find_python pass; then
        echo "$python lacks the module ensurepip; on Debian and Ubuntu: apt-get install python3.14-venv" >&2
        exit 2
    else
        echo "Python 3.14 is needed, and is not on PATH." >&2
        exit 2
    fi
}

if [ "$(cat "$stamp" 2>/dev/null || true)" = "$wanted" ] && "$venv/bin/python" -c '' 2>/dev/null; then
    if [ "$(cat "$venv/.native" 2>/dev/null || true)" = "$core" ]; then
        exit 0
    fi
    echo "Compiling the native core" >&2
    set -- --no-deps
else
    # What was interrupted may have left half of a package, or of pip.
    if [ -f "$unfinished" ] || ! "$venv/bin/python" -c "import pip._internal.cli.main; $recent" 2>/dev/null; then
        make_venv
    fi
    if ! "$venv/bin/python" -c "$has_headers"; then
        echo "Nodes need their native core, which is compiled with Python's headers. These are missing;" \
            "on Debian and Ubuntu: apt-get install python3.14-dev" >&2
        exit 2
    fi
    touch "$unfinished"
    echo "Installing trio-dynomite and what it needs into $venv" >&2
    echo "The first time, this compiles the native core, and takes about two minutes on two cores" >&2
    "$venv/bin/python" scripts/versions.py "$versions" "$@" > "$venv/versions.txt"
    if [ "$versions" = newest ]; then
        export PIP_UPGRADE=1 PIP_UPGRADE_STRATEGY=eager
    fi
    for group in "$@"; do
        set -- "$@" --group "$group"
        shift
    done
    install --upgrade 'pip>=25.1'
fi

export TRIO_DYNOMITE_NATIVE=1 # so that a failure to compile is an error
install --editable . "$@" || exit 1
rm -f "$unfinished"
echo "$wanted" > "$stamp"
echo "$core" > "$venv/.native"
