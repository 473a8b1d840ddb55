#!/usr/bin/env bash
# Installs and upgrades the chart against a real API server and StatefulSet controller from conda-forge. Needs Linux and MinIO.
set -euo pipefail
cd "$(dirname "$0")/../.."
BAYOU_TEST_HELM="$(test/helm/helm.sh)"
BAYOU_TEST_KUBERNETES="$(test/support/conda.sh kubernetes kubernetes-server etcd)"
kubectl="$(test/support/conda.sh kubectl kubernetes-client)"
BAYOU_PYTHON="${BAYOU_PYTHON:-$(test/support/delta-python.sh)}"
export BAYOU_PYTHON BAYOU_TEST_HELM BAYOU_TEST_KUBERNETES
PATH="$PWD/node_modules/.bin:$kubectl:$PATH" exec node --test --import ./test/support/whole-report.ts --test-force-exit "$@" --test-concurrency=1 test/helm/upgrades.slow.ts test/helm/first-install.slow.ts
