#!/bin/sh
# Puts the servers that the tests and benchmarks compare with, Valkey 9 and Redis 8, into .servers.
set -eu
cd "$(dirname "$0")/.."

sh scripts/conda.sh valkey-server valkey-server=9.1.0
sh scripts/conda.sh redis-server redis-server=8.8.0
