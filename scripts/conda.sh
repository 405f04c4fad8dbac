#!/bin/sh
# conda.sh NAME PACKAGE: installs a package of conda-forge into .servers/NAME, unless that was done before.
set -eu
cd "$(dirname "$0")/.."

stamp=".servers/$1/installed"
if [ "$(cat "$stamp" 2>/dev/null || true)" = "$2" ]; then exit 0; fi
if ! command -v micromamba >/dev/null; then
    echo "There is no micromamba, which installs $2" >&2
    exit 1
fi
echo "Installing $2 into .servers/$1" >&2
micromamba create --yes --quiet --prefix "$PWD/.servers/$1" --channel conda-forge --override-channels "$2" >&2
echo "$2" > "$stamp"
