#!/usr/bin/env bash
# Attaches public tables of others, which are not in the repository, and compares their records with what other readers find.
set -euo pipefail
tables=${BAYOU_TEST_DATA:-../shared}/tables
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tar -xzf "$tables/public-tables.tar.gz" -C "$work"
# All the other readers overflow on the times of the table that is left out.
"$BAYOU_PYTHON" "$tables/attach-corpus.py" "$work" --root . --admin --outside --mode keyed --cache "$BAYOU_CACHE/public-tables" \
  --only '^(?!parquet-testing/int96_from_spark$)' | tee "$work/verdicts"
tail -n 1 "$work/verdicts" | grep -E '^[1-9][0-9]+ tables:' | grep -qv 'runner failed'
