# Turns OTLP, as Protobuf or JSON, into two tables: spans and logs. Apply it with: bayou apply -f telemetry.yaml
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
  # Each message is a batch: resources, their scopes, and their spans or log records. Protobuf has no schema id here, and JSON needs none.
  - name: otlp_spans
    configs:
      <<: &otlp
        bayou.value.subject: otlp
        bayou.value.json.hints: '**.*UnixNano:epoch-nanos,**.intValue:bigint,**.doubleValue:double'
      bayou.value.message: TracesData
  - name: otlp_logs
    configs:
      <<: *otlp
      bayou.value.message: LogsData

# The queries use JSON paths, because OTLP leaves out empty fields: a path needs no earlier message that has its field.
# - ids: bytes of Protobuf arrive as Base64, and JSON has hex in any letter case.
# - texts: an array or a map becomes plain JSON. Each round of list_reduce unwraps one level of it.
# - timestamp: a topic refuses a row from the future, which would fail the whole batch. Such a row gets the time of its message.
# - attributes: if a key repeats, its last value counts.
derived:
  - name: spans
    # Without it, a query that sets the timestamp keeps its rows forever.
    configs: &week { retention.ms: 604800000 }
    sql: |
      WITH resources AS (SELECT epoch_ms(timestamp) AS sent, unnest(json_extract(resourceSpans::JSON, '$[*]')) AS r FROM otlp_spans),
      services AS (
        SELECT
          sent,
          [a ->> '$.value.stringValue' FOR a IN json_extract(r, '$.resource.attributes[*]') IF (a ->> 'key') = 'service.name'][1] AS service,
          json_extract(r, '$.scopeSpans[*].spans[*]') AS items
        FROM resources),
      items AS (
        SELECT
          *,
          (item ->> 'startTimeUnixNano')::HUGEINT AS nanos,
          [nullif(lower(if(id LIKE '%=', hex(from_base64(id)), id)), '')
            FOR id IN json_extract_string(item, ['traceId', 'spanId', 'parentSpanId'])] AS ids,
          [coalesce(a ->> 'key', '') FOR a IN json_extract(item, '$.attributes[*]')] AS keys,
          [CASE WHEN coalesce(v ->> 'arrayValue', v ->> 'kvlistValue') IS NULL
            THEN coalesce(v ->> 'stringValue', v ->> 'intValue', v ->> 'doubleValue', v ->> 'boolValue', v ->> 'bytesValue')
            ELSE array_to_string(list_reduce([[v::VARCHAR] FOR level IN range(18)], lambda pieces, _: flatten([CASE
              WHEN p NOT LIKE '{_%' THEN [p]
              WHEN (p ->> 'arrayValue') IS NOT NULL THEN
                ['['] || flatten([[',', e::VARCHAR] FOR e IN json_extract(p, '$.arrayValue.values[*]')])[2:] || [']']
              WHEN (p ->> 'kvlistValue') IS NOT NULL THEN
                ['{'] || flatten([[',', to_json(coalesce(e ->> 'key', '')) || ':', coalesce(e ->> 'value', 'null')]
                  FOR e IN json_extract(p, '$.kvlistValue.values[*]')])[2:] || ['}']
              ELSE [coalesce(p ->> 'intValue', [x::VARCHAR FOR x IN json_extract(p, '$.*') IF x::VARCHAR <> 'null'][1], 'null')]
            END FOR p IN pieces])), '')
          END FOR v IN [json_extract(a, 'value') FOR a IN json_extract(item, '$.attributes[*]')]] AS texts
        FROM (SELECT sent, service, unnest(items) AS item FROM services))
      SELECT
        if(nanos // 1000000 BETWEEN 1 AND sent + 600000, nanos // 1000000, sent)::BIGINT AS timestamp,
        service,
        item ->> 'name' AS name,
        ((item ->> 'endTimeUnixNano')::HUGEINT - nanos) / 1e6 AS durationMs,
        (item ->> '$.status.code') IS NOT DISTINCT FROM '2' AS isError,
        ids[1] AS traceId,
        ids[2] AS spanId,
        ids[3] AS parentSpanId,
        map_from_entries([(k, texts[i]) FOR k, i IN keys IF NOT list_contains(keys[i + 1:], k)]) AS attributes
      FROM items
  - name: logs
    configs: *week
    sql: |
      WITH resources AS (SELECT epoch_ms(timestamp) AS sent, unnest(json_extract(resourceLogs::JSON, '$[*]')) AS r FROM otlp_logs),
      services AS (
        SELECT
          sent,
          [a ->> '$.value.stringValue' FOR a IN json_extract(r, '$.resource.attributes[*]') IF (a ->> 'key') = 'service.name'][1] AS service,
          json_extract(r, '$.scopeLogs[*].logRecords[*]') AS items
        FROM resources),
      items AS (
        SELECT
          *,
          coalesce(nullif(item ->> 'timeUnixNano', '0'), item ->> 'observedTimeUnixNano')::HUGEINT AS nanos,
          [nullif(lower(if(id LIKE '%=', hex(from_base64(id)), id)), '')
            FOR id IN json_extract_string(item, ['traceId', 'spanId'])] AS ids,
          [coalesce(a ->> 'key', '') FOR a IN json_extract(item, '$.attributes[*]')] AS keys,
          [CASE WHEN coalesce(v ->> 'arrayValue', v ->> 'kvlistValue') IS NULL
            THEN coalesce(v ->> 'stringValue', v ->> 'intValue', v ->> 'doubleValue', v ->> 'boolValue', v ->> 'bytesValue')
            ELSE array_to_string(list_reduce([[v::VARCHAR] FOR level IN range(18)], lambda pieces, _: flatten([CASE
              WHEN p NOT LIKE '{_%' THEN [p]
              WHEN (p ->> 'arrayValue') IS NOT NULL THEN
                ['['] || flatten([[',', e::VARCHAR] FOR e IN json_extract(p, '$.arrayValue.values[*]')])[2:] || [']']
              WHEN (p ->> 'kvlistValue') IS NOT NULL THEN
                ['{'] || flatten([[',', to_json(coalesce(e ->> 'key', '')) || ':', coalesce(e ->> 'value', 'null')]
                  FOR e IN json_extract(p, '$.kvlistValue.values[*]')])[2:] || ['}']
              ELSE [coalesce(p ->> 'intValue', [x::VARCHAR FOR x IN json_extract(p, '$.*') IF x::VARCHAR <> 'null'][1], 'null')]
            END FOR p IN pieces])), '')
          END FOR v IN [json_extract(a, 'value') FOR a IN json_extract(item, '$.attributes[*]')] || [json_extract(item, 'body')]] AS texts
        FROM (SELECT sent, service, unnest(items) AS item FROM services))
      SELECT
        if(nanos // 1000000 BETWEEN 1 AND sent + 600000, nanos // 1000000, sent)::BIGINT AS timestamp,
        service,
        nullif(item ->> 'severityText', '') AS severity,
        nullif((item ->> 'severityNumber')::INTEGER, 0) AS severityNumber,
        texts[-1] AS body,
        ids[1] AS traceId,
        ids[2] AS spanId,
        map_from_entries([(k, texts[i]) FOR k, i IN keys IF NOT list_contains(keys[i + 1:], k)]) AS attributes
      FROM items
