#!/usr/bin/env bash
# Installs the programs that the stages need, unless they are there. Needs Debian, Python, Go, a JDK, Maven and micromamba.
set -euo pipefail
cd "$(dirname "$0")/.."
mkdir -p "$BAYOU_CACHE"

scripts/fetch-kafka-clients.sh
scripts/fetch-kafka-clients.sh 3.9.1
test/support/delta-python.sh
test/support/real-json.sh
test/helm/helm.sh
test/support/conda.sh kubernetes kubernetes-server etcd
test/support/conda.sh kubectl kubernetes-client
test/support/conda.sh mc minio-client
test/support/conda.sh compose docker-compose
test/support/conda.sh actionlint actionlint
test/support/conda.sh traefik traefik
examples/debezium/install.sh
test/debezium/mongodb/install.sh

missing=()
for program in kcat haproxy chromium prometheus; do command -v $program >/dev/null || missing+=("$program"); done
command -v nft >/dev/null || missing+=(nftables)
command -v tc >/dev/null || missing+=(iproute2)
[ -x /usr/sbin/nginx ] || missing+=(nginx-light)
[ -x /usr/sbin/mariadbd ] || missing+=(mariadb-server-core mariadb-client-core)
if ((${#missing[@]} > 0)); then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "${missing[@]}"
fi

export PATH=$PWD/node_modules/node/bin:$PATH
node scripts/minio.ts --build-only
# Stages that run at the same time share these.
node --input-type=module --eval "
  import { mavenClassPath } from './bench/peers/maven-jars.ts'
  import { folderOf, lastRelease } from './test/releases/releases.ts'
  folderOf(lastRelease)
  await mavenClassPath('test/living/spark/pom.xml', 'spark', console.log)"
