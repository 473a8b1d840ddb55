#!/usr/bin/env bash
# The whole example on MinIO: a producer, and a Spark job that finds its topic in the Iceberg catalog. Starts what it needs, on free ports, and
# ends it again.
#
#   examples/spark/run.sh            needs `npm ci` in the repository, Java 25 and Maven; brings MinIO (Go), the producer (Python) and Spark on first use
#   KEEP=1 examples/spark/run.sh     leaves the logs and the data of MinIO
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
http=127.0.0.1:0
source "$here/../services.sh"
export AWS_EC2_METADATA_DISABLED=true SPARK_LOCAL_IP=127.0.0.1
follow_readme
echo '1 passed, 0 failed'
