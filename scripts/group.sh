#!/bin/sh
# Adds one dependency group to .venv, in the versions that scripts/venv.sh would take. Unlike that script, it leaves
# this package and its native core alone, so tests can run meanwhile.
set -eu
cd "$(dirname "$0")/.."

versions=".venv/versions-$1.txt"
.venv/bin/python scripts/versions.py "${VERSIONS:-locked}" "$1" > "$versions"
if [ "${VERSIONS-}" = newest ]; then export PIP_UPGRADE=1; fi
exec .venv/bin/python -m pip install --quiet --disable-pip-version-check --constraint "$versions" --group "$1"
