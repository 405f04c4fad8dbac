#!/bin/sh
# Gets the clients for Node.js that the integration tests run against a cluster, into
# tests/integration/node/node_modules. Where there is no Node.js 26 with npm, it comes from conda-forge.
# Does nothing when that was done before.
set -eu
cd "$(dirname "$0")/.."

PATH="$PWD/.servers/nodejs/bin:$PATH"
if ! command -v npm >/dev/null || ! node -e 'process.exit(Number(parseInt(process.versions.node) < 26))' 2>/dev/null; then
    sh scripts/conda.sh nodejs "nodejs>=26"
fi

cd tests/integration/node
wanted="$(cat package-lock.json | cksum) $(node --version)"
if [ "$(cat node_modules/.installed 2>/dev/null || true)" != "$wanted" ]; then
    echo "Installing the clients for Node.js into tests/integration/node/node_modules" >&2
    npm ci --silent --no-audit --no-fund --ignore-scripts >&2
    echo "$wanted" > node_modules/.installed
fi
