#!/usr/bin/env bash
# Real databases, Kafka Connect and Debezium against Bayou. The first run installs them (examples/debezium/install.sh).
#   test/debezium/run.sh equality [--database NAME] [--seed N] [--tables N]  the current state equals the database, through kills
#   test/debezium/run.sh untold                                              a rename, a skipped truncate, another key or none are refused
#   test/debezium/run.sh latency [--rate N] [--seconds N] [--keys N]         from a commit to the Delta table, on MinIO
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
python=$(test/support/delta-python.sh)
exec "$python" -B -u test/debezium/main.py "$@"
