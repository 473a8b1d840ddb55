#!/usr/bin/env bash
# Installs PostgreSQL and MySQL (from conda-forge) and the jars of pom.xml into ~/.cache/bayou, once. Prints three variables for `eval`:
# PG_BIN and MYSQL_BIN, the folders of their programs, and CONNECT_JARS, the class path. Needs micromamba, Java 25 and Maven.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
postgres=$(test/support/conda.sh postgresql postgresql=18)
mysql=$(test/support/conda.sh mysql mysql-server=8.4 mysql-client=8.4)
jars=$(node_modules/node/bin/node --no-warnings --input-type=module --eval "
  import { mavenClassPath } from './bench/peers/maven-jars.ts'
  console.log(await mavenClassPath('examples/debezium/pom.xml', 'debezium', console.error))")
printf 'PG_BIN=%q\nMYSQL_BIN=%q\nCONNECT_JARS=%q\n' "$postgres" "$mysql" "$jars"
