# Turns OTLP in JSON into two tables: spans and logs. Apply it with: bayou apply -f telemetry.yaml
topics:
  # Each message is a batch: resources, their scopes, and their spans or log records.
  - name: otlp_spans
    configs: &otlp
      bayou.value.format: auto
      bayou.value.json.hints: '**.*UnixNano:epoch-nanos,**.intValue:bigint,**.doubleValue:double'
  - name: otlp_logs
    configs: *otlp

# The queries use JSON paths, because OTLP leaves out empty fields: a path needs no earlier message that has its field.
# If a key of the attributes repeats, its last value counts.
derived:
  - name: spans
    # Without it, a query that sets the timestamp keeps its rows forever.
    configs: &week { retention.ms: 604800000 }
    sql: |
      WITH resources AS (SELECT unnest(json_extract(resourceSpans::JSON, '$[*]')) AS r FROM otlp_spans),
      services AS (
        SELECT
          [a ->> '$.value.stringValue' FOR a IN json_extract(r, '$.resource.attributes[*]') IF (a ->> 'key') = 'service.name'][1] AS service,
          json_extract(r, '$.scopeSpans[*].spans[*]') AS items
        FROM resources),
      items AS (SELECT *, s ->> '$.attributes[*].key' AS keys FROM (SELECT service, unnest(items) AS s FROM services))
      SELECT
        (s ->> 'startTimeUnixNano')::BIGINT // 1000000 AS timestamp,
        service,
        s ->> 'name' AS name,
        ((s ->> 'endTimeUnixNano')::BIGINT - (s ->> 'startTimeUnixNano')::BIGINT) / 1e6 AS durationMs,
        (s ->> '$.status.code') IS NOT DISTINCT FROM '2' AS isError,
        s ->> 'traceId' AS traceId,
        s ->> 'spanId' AS spanId,
        nullif(s ->> 'parentSpanId', '') AS parentSpanId,
        map_from_entries([
          (a ->> 'key', (a ->> '$.value.*')[1]) FOR a, i IN json_extract(s, '$.attributes[*]') IF NOT list_contains(keys[i + 1:], a ->> 'key')
        ]) AS attributes
      FROM items
  - name: logs
    configs: *week
    sql: |
      WITH resources AS (SELECT unnest(json_extract(resourceLogs::JSON, '$[*]')) AS r FROM otlp_logs),
      services AS (
        SELECT
          [a ->> '$.value.stringValue' FOR a IN json_extract(r, '$.resource.attributes[*]') IF (a ->> 'key') = 'service.name'][1] AS service,
          json_extract(r, '$.scopeLogs[*].logRecords[*]') AS items
        FROM resources),
      items AS (SELECT *, l ->> '$.attributes[*].key' AS keys FROM (SELECT service, unnest(items) AS l FROM services))
      SELECT
        coalesce(nullif(l ->> 'timeUnixNano', '0'), l ->> 'observedTimeUnixNano')::BIGINT // 1000000 AS timestamp,
        service,
        l ->> 'severityText' AS severity,
        (l ->> 'severityNumber')::INTEGER AS severityNumber,
        (l ->> '$.body.*')[1] AS body,
        nullif(l ->> 'traceId', '') AS traceId,
        nullif(l ->> 'spanId', '') AS spanId,
        map_from_entries([
          (a ->> 'key', (a ->> '$.value.*')[1]) FOR a, i IN json_extract(l, '$.attributes[*]') IF NOT list_contains(keys[i + 1:], a ->> 'key')
        ]) AS attributes
      FROM items
