#!/usr/bin/env bash
# The whole example on MinIO: two instrumented services, the derived topics of their spans and logs, and three queries. Starts what it needs,
# on free ports, and ends it again.
#
#   examples/telemetry/run.sh                              needs `npm ci` in the repository; brings MinIO (Go) on first use
#   COLLECTOR=otelcol-contrib examples/telemetry/run.sh    the services send to this program, which runs with collector.yaml
#   ENCODING=otlp_json COLLECTOR=…                         the same, with the exporter's other encoding
#   KEEP=1 examples/telemetry/run.sh                       leaves the logs and the data of MinIO
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
http=127.0.0.1:0
source "$here/../services.sh"

unset "${!OTEL_@}"
if [ -n "${COLLECTOR:-}" ]; then
  export OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:$(free_port)
  sed "s/127.0.0.1:9092/$BROKER/; s/otlp_proto/${ENCODING:-otlp_proto}/; s/:4317/:$(free_port)/; s/:4318/:${OTEL_EXPORTER_OTLP_ENDPOINT##*:}/" "$here/collector.yaml" >"$work/collector.yaml"
  # Its own metrics would take a fixed port.
  echo '  telemetry: { metrics: { level: none } }' >>"$work/collector.yaml"
  "$COLLECTOR" --config "$work/collector.yaml" >"$work/collector.log" 2>&1 &
  pids+=($!)
  until_line "$work/collector.log" 'Everything is ready' 60
fi

follow_readme
echo '1 passed, 0 failed'
