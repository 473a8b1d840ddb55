# shellcheck shell=bash
# The environment of a stage. install.sh has installed these programs.
BAYOU_PYTHON=$(test/support/delta-python.sh)
BAYOU_TEST_HELM=$(test/helm/helm.sh)
BAYOU_TEST_KUBERNETES=$(test/support/conda.sh kubernetes kubernetes-server etcd)
PATH=$(dirname "$BAYOU_TEST_HELM"):$(test/support/conda.sh kubectl kubernetes-client):$(test/support/conda.sh compose docker-compose):$PATH
export BAYOU_PYTHON BAYOU_TEST_HELM BAYOU_TEST_KUBERNETES TESTS_NEED_TOOLS=1
export PATH=$PWD/node_modules/node/bin:$PATH NODE_COMPILE_CACHE=$PWD/node_modules/.cache/test
