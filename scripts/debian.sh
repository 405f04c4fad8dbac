#!/bin/sh
# debian.sh PROGRAM PACKAGE...: installs Debian's packages, unless the program is on PATH. Only root can.
set -eu

program=$1
shift
if command -v "$program" >/dev/null; then exit 0; fi
if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    echo "There is no $program; on Debian and Ubuntu: apt-get install $*" >&2
    exit 1
fi
echo "Installing Debian's packages: $*" >&2
export DEBIAN_FRONTEND=noninteractive
install() { apt-get install --yes --no-install-recommends "$@" >/dev/null; }
install "$@" 2>/dev/null || { apt-get update >/dev/null && install "$@"; }
