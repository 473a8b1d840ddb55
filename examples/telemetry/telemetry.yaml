# Turns OTLP in JSON into two tables: spans and logs. Apply it with: bayou apply -f telemetry.yaml
schemas:
  # The fields and numbers of OTLP. Names and enums are as in its JSON, so that one query fits both encodings.
  - subject: otlp
    type: PROTOBUF
    schema: |
      syntax = "proto3";
      message TracesData { repeated ResourceSpans resourceSpans = 1; }
      message ResourceSpans { Resource resource = 1; repeated ScopeSpans scopeSpans = 2; string schemaUrl = 3; }
      message Resource { repeated KeyValue attributes = 1; uint32 droppedAttributesCount = 2; repeated EntityRef entityRefs = 3; }
      message KeyValue { string key = 1; AnyValue value = 2; }
      message AnyValue {
        oneof value { string stringValue = 1; bool boolValue = 2; int64 intValue = 3; double doubleValue = 4; ArrayValue arrayValue = 5;
        KeyValueList kvlistValue = 6; bytes bytesValue = 7; }
      }
      message ArrayValue { repeated AnyValue values = 1; }
      message KeyValueList { repeated KeyValue values = 1; }
      message EntityRef { string schemaUrl = 1; string type = 2; repeated string idKeys = 3; repeated string descriptionKeys = 4; }
      message ScopeSpans { InstrumentationScope scope = 1; repeated Span spans = 2; string schemaUrl = 3; }
      message InstrumentationScope {
        string name = 1; string version = 2; repeated KeyValue attributes = 3; uint32 droppedAttributesCount = 4;
      }
      message Span {
        bytes traceId = 1; bytes spanId = 2; string traceState = 3; bytes parentSpanId = 4; fixed32 flags = 16; string name = 5;
        int32 kind = 6; fixed64 startTimeUnixNano = 7; fixed64 endTimeUnixNano = 8; repeated KeyValue attributes = 9;
        uint32 droppedAttributesCount = 10; repeated Event events = 11; uint32 droppedEventsCount = 12; repeated Link links = 13;
        uint32 droppedLinksCount = 14; Status status = 15;
      }
      message Event { fixed64 timeUnixNano = 1; string name = 2; repeated KeyValue attributes = 3; uint32 droppedAttributesCount = 4; }
      message Link {
        bytes traceId = 1; bytes spanId = 2; string traceState = 3; repeated KeyValue attributes = 4; uint32 droppedAttributesCount = 5;
        fixed32 flags = 6;
      }
      message Status { string message = 2; int32 code = 3; }
      message LogsData { repeated ResourceLogs resourceLogs = 1; }
      message ResourceLogs { Resource resource = 1; repeated ScopeLogs scopeLogs = 2; string schemaUrl = 3; }
      message ScopeLogs { InstrumentationScope scope = 1; repeated LogRecord logRecords = 2; string schemaUrl = 3; }
      message LogRecord {
        fixed64 timeUnixNano = 1; fixed64 observedTimeUnixNano = 11; int32 severityNumber = 2; string severityText = 3; AnyValue body = 5;
        repeated KeyValue attributes = 6; uint32 droppedAttributesCount = 7; fixed32 flags = 8; bytes traceId = 9; bytes spanId = 10;
        string eventName = 12;
      }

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
