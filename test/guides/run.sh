#!/usr/bin/env bash
# Runs the commands of the README and the guides. Needs Linux, MinIO, kcat, curl, openssl, promtool, Go, Java and Maven; installs the rest.
set -euo pipefail
cd "$(dirname "$0")/../.."
BAYOU_PYTHON="${BAYOU_PYTHON:-$(test/support/delta-python.sh)}"
BAYOU_TEST_HELM="$(test/helm/helm.sh)"
BAYOU_TEST_KUBERNETES="$(test/support/conda.sh kubernetes kubernetes-server etcd)"
kubectl="$(test/support/conda.sh kubectl kubernetes-client)"
compose="$(test/support/conda.sh compose docker-compose)"
export BAYOU_PYTHON BAYOU_TEST_HELM BAYOU_TEST_KUBERNETES PATH="$PWD/node_modules/.bin:$(dirname "$BAYOU_TEST_HELM"):$kubectl:$compose:$PATH"
exec node --test --import ./test/support/whole-report.ts --test-force-exit "$@" test/guides/guides.slow.ts
