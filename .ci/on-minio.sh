#!/usr/bin/env bash
# on-minio.sh COMMAND…   runs tests with their stores in a fresh MinIO instead of folders.
set -euo pipefail
work=$(mktemp -d)
node scripts/minio.ts --port 0 --dir "$work/data" >"$work/env" 2>&1 &
minio=$!
trap 'kill $minio; wait $minio || true; rm -rf "$work"' EXIT
until grep -qs AWS_SECRET_ACCESS_KEY "$work/env"; do
  kill -0 $minio || { cat "$work/env"; exit 1; }
  sleep 0.5
done
# shellcheck disable=SC1090
source <(grep '^export' "$work/env")
BAYOU_TEST_S3=s3://bayou/ci "$@"
