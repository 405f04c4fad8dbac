#!/bin/sh
# Puts the files of a stand-in for the image python:VERSION-slim into .servers/base-image/root, so that tests build our
# Dockerfile without a registry of images. Like that image, it is a minimal Debian with Python in /usr/local.
set -eu
cd "$(dirname "$0")/.."

folder="$PWD/.servers/base-image"
root="$folder/root"
suite=trixie
python="python=$(sed -n 's/^ARG PYTHON=//p' deploy/container/Dockerfile)"
if [ "$(cat "$folder/installed" 2>/dev/null || true)" = "$suite $python" ]; then exit 0; fi
if [ "$(id -u)" != 0 ] || ! command -v micromamba >/dev/null; then
    echo "Only root can make the base of the image, and needs micromamba for that" >&2
    exit 1
fi
sh scripts/debian.sh debootstrap debootstrap debian-archive-keyring

echo "Installing Debian $suite and $python into .servers/base-image" >&2
rm -rf --one-file-system "$folder"
mkdir -p "$folder"
# In a namespace of its own, so that an interrupted debootstrap leaves no /proc mounted in the checkout.
unshare --mount debootstrap --variant=minbase "$suite" "$root" >/dev/null
rm -rf "$root/usr/local" "$root"/var/cache/apt/archives/*.deb
micromamba create --yes --quiet --prefix "$root/usr/local" --relocate-prefix /usr/local --always-copy \
    --channel conda-forge --override-channels "$python" pip >&2

# In the build, pip trusts the CAs that this machine trusts, such as that of a proxy.
bundle=/etc/ssl/certs/ca-certificates.crt
install -D --mode=644 "$bundle" "$root$bundle"
printf '[global]\ncert = %s\n' "$bundle" > "$root/etc/pip.conf"
echo "$suite $python" > "$folder/installed"
