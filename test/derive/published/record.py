"""Writes recorded.json for published.slow.ts: published schemas, messages, queries, and the rows that the official libraries decode.

The schemas are those of OpenTelemetry, GTFS Realtime, Google Cloud Events and Apache Avro (all Apache License 2.0), and descriptor.proto
of Protobuf (BSD 3-Clause). The messages are made up, except that the descriptors are those of these schemas.

    pip install opentelemetry-proto==1.46.2 gtfs-realtime-bindings==3.0.0 google-events==0.14.0 googleapis-common-protos avro==1.12.2
    python test/derive/published/record.py
"""
import base64, io, json, pathlib, random, struct

import avro.io, avro.schema
from google.events.cloud.firestore_v1 import DocumentEventData
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.transit.gtfs_realtime_pb2 import FeedEntity
from opentelemetry.proto.logs.v1.logs_pb2 import LogsData
from opentelemetry.proto.metrics.v1.metrics_pb2 import MetricsData
from opentelemetry.proto.trace.v1.trace_pb2 import TracesData

R = random.Random(1)
NOW = 1_760_000_000
text = lambda data: base64.b64encode(data).decode()
topics, queries = [], []


def plain(message):
    """A message as docs/DERIVED.md says that it is printed."""
    if message.DESCRIPTOR.full_name == 'google.protobuf.Timestamp':
        return message.ToJsonString()[:19] + f'.{message.nanos:09}'.rstrip('0').rstrip('.') + 'Z'
    return {field.name: member(message, field) for field in message.DESCRIPTOR.fields}


def member(message, field):
    value = getattr(message, field.name)
    if field.message_type and field.message_type.GetOptions().map_entry:
        return {key: item(field.message_type.fields[1], value[key]) for key in value}
    if field.is_repeated: return [item(field, one) for one in value]
    is_null = field.has_presence and not message.HasField(field.name) and (not field.has_default_value or field.containing_oneof)
    return None if is_null else item(field, value)


def item(field, value):
    if field.message_type: return plain(value)
    if field.enum_type: return field.enum_type.values_by_number[value].name
    if field.type == FieldDescriptor.TYPE_FLOAT:
        return next(short for digits in range(1, 10) if struct.pack('f', short := float(f'{value:.{digits}g}')) == struct.pack('f', value))
    return text(value) if isinstance(value, bytes) else value


def files(file, found):
    """The files of a schema, each after its imports. The registry knows those of Protobuf itself."""
    imports = [other for other in file.dependencies if not other.name.startswith('google/protobuf/')]
    for other in imports: files(other, found)
    found[file.name] = {'schema': text(file.serialized_pb), 'imports': [other.name for other in imports]}
    return found


def protobuf_topic(name, messages):
    type, bodies = messages[0].__class__, [message.SerializeToString(deterministic=True) for message in messages]
    topics.append({'name': name, 'type': 'PROTOBUF', 'files': files(type.DESCRIPTOR.file, {}), 'message': type.DESCRIPTOR.full_name, 'values': list(map(text, bodies))})
    return [plain(type.FromString(body)) for body in bodies]


def query(sql, rows):
    assert rows, sql
    queries.append({'sql': sql, 'rows': [json.dumps(row, separators=(',', ':'), ensure_ascii=False) for row in rows]})


def any_value(value):
    if isinstance(value, dict): return {'kvlist_value': {'values': attributes(value)}}
    if isinstance(value, list): return {'array_value': {'values': list(map(any_value, value))}}
    return {{str: 'string_value', int: 'int_value', bool: 'bool_value', float: 'double_value', bytes: 'bytes_value'}[type(value)]: value}


attributes = lambda values: [{'key': key, 'value': any_value(value)} for key, value in values.items()]
attribute = lambda owner, key: next((one['value'] for one in owner['attributes'] if one['key'] == key), None)
resource = lambda: {'attributes': attributes({'service.name': R.choice(['cart', 'pay'])})}

# OpenTelemetry
span = lambda n: {
    'trace_id': R.randbytes(16), 'span_id': R.randbytes(8), 'name': f'GET /{n}', 'kind': 1 + n % 3, 'start_time_unix_nano': NOW * 10**9 + n,
    'end_time_unix_nano': NOW * 10**9 + R.randrange(10**9), 'status': {'code': 2, 'message': 'no "answer"'} if n % 3 == 0 else {},
    'attributes': attributes({'http.status': R.choice([200, 500]), **({'ports': [80 + n, 443]} if n % 2 else {})}),
    'events': [{'name': 'exception', 'attributes': attributes({'frames': [{'file': 'é.py', 'line': n}]})}] if n % 3 == 0 else []}
traces = protobuf_topic('traces', [
    TracesData(resource_spans=[{'resource': resource(), 'scope_spans': [{'spans': [span(3 * n + at) for at in range(n)]}]} for _ in range(1 + n % 2)]) for n in range(3)])
spans = [(r, s) for t in traces for r in t['resource_spans'] for g in r['scope_spans'] for s in g['spans']]
SPANS = 'FROM traces, unnest(resource_spans) a(r), unnest(r.scope_spans) b(g), unnest(g.spans) c(s)'
find = lambda owner, key: f"list_filter({owner}.attributes, lambda x: x.key = '{key}')[1].value"
query(f'SELECT s.* {SPANS}', [s for _, s in spans])
query(f"SELECT {find('r.resource', 'service.name')}.string_value AS service, s.trace_id, s.kind, s.end_time_unix_nano - s.start_time_unix_nano AS nanos {SPANS}",
      [{'service': attribute(r['resource'], 'service.name')['string_value'], 'trace_id': s['trace_id'], 'kind': s['kind'], 'nanos': s['end_time_unix_nano'] - s['start_time_unix_nano']} for r, s in spans])
query(f"SELECT s.name, s.status.message {SPANS} WHERE s.status.code = 'STATUS_CODE_ERROR'",
      [{'name': s['name'], 'message': s['status']['message']} for _, s in spans if s['status']['code'] == 'STATUS_CODE_ERROR'])
query(f"SELECT s.name, {find('s', 'ports')}.array_value AS ports {SPANS}", [{'name': s['name'], 'ports': (attribute(s, 'ports') or {}).get('array_value')} for _, s in spans])
query(f"SELECT s.name {SPANS}, unnest(s.attributes) d(x) WHERE (x.value ->> '$.array_value.values[1].int_value') = '443'", [{'name': s['name']} for _, s in spans if attribute(s, 'ports')])
query(f'SELECT e.name, x.value AS detail {SPANS}, unnest(s.events) d(e), unnest(e.attributes) f(x)',
      [{'name': e['name'], 'detail': x['value']} for _, s in spans for e in s['events'] for x in e['attributes']])

bodies = ['plain', {'user': 'ada', 'cart': {'items': [1, 2], 'gift': True}}, {'user': 'bob', 'load': 0.25, 'token': b'\0\xff'}, [[], {}]]
logs = protobuf_topic('logs', [LogsData(resource_logs=[{'scope_logs': [{'log_records': [{'severity_number': 9 + 4 * n, 'body': any_value(body)}]}]}]) for n, body in enumerate(bodies)])
records = [l for one in logs for r in one['resource_logs'] for g in r['scope_logs'] for l in g['log_records']]
members = [x for l in records for x in (l['body']['kvlist_value'] or {'values': []})['values']]
LOGS = 'FROM logs, unnest(resource_logs) a(r), unnest(r.scope_logs) b(g), unnest(g.log_records) c(l)'
query(f'SELECT l.severity_number, l.body {LOGS}', [{'severity_number': l['severity_number'], 'body': l['body']} for l in records])
query(f"SELECT l.body ->> '$.kvlist_value.values[0].value.string_value' AS who {LOGS} WHERE who IS NOT NULL", [{'who': x['value']['string_value']} for x in members if x['key'] == 'user'])
query(f'SELECT x.key AS name, x.value.string_value AS text {LOGS}, unnest(l.body.kvlist_value.values) d(x)', [{'name': x['key'], 'text': x['value']['string_value']} for x in members])
query(f"SELECT x.key AS name {LOGS}, unnest(l.body.kvlist_value.values) d(x) WHERE (x.value ->> 'string_value') = 'bob'", [{'name': x['key']} for x in members if x['value']['string_value'] == 'bob'])

histogram = lambda n: {'name': 'latency', 'histogram': {'data_points': [{'count': 2**63 + n, 'sum': n / 3, 'bucket_counts': [0, n, 7], 'explicit_bounds': [0.5, 10]}]}}
metrics = protobuf_topic('metrics', [MetricsData(resource_metrics=[{'scope_metrics': [{'metrics': [histogram(n), {'name': 'heat', 'gauge': {'data_points': [{'as_int': -n}]}}]}]}]) for n in range(2)])
query('SELECT m.name, p.count, p.sum, p.bucket_counts, p.explicit_bounds FROM metrics, unnest(resource_metrics) a(r), unnest(r.scope_metrics) b(g), unnest(g.metrics) c(m), unnest(m.histogram.data_points) d(p)',
      [{'name': m['name'], **{name: p[name] for name in ['count', 'sum', 'bucket_counts', 'explicit_bounds']}}
       for one in metrics for r in one['resource_metrics'] for g in r['scope_metrics'] for m in g['metrics'] if m['histogram'] for p in m['histogram']['data_points']])

# GTFS Realtime
trip = lambda n: {'trip_id': f'{n}..N', 'route_id': str(n % 2)}
gtfs = protobuf_topic('gtfs', [
    *(FeedEntity(id=f't{n}', trip_update={'trip': trip(n), 'stop_time_update': [{'stop_id': f'{at}N', 'arrival': {'delay': R.randrange(-90, 400)}} for at in range(3)]}) for n in range(2)),
    *(FeedEntity(id=f'v{n}', vehicle={'trip': trip(n), 'position': {'latitude': 40 + R.random(), 'longitude': -74 + R.random()}, 'timestamp': NOW + n}) for n in range(2)),
    FeedEntity(id='gone', is_deleted=True), FeedEntity(id='a', alert={'effect': 'DETOUR', 'header_text': {'translation': [{'text': 'Umleitung', 'language': 'de'}]}})])
query('SELECT * EXCLUDE (id) FROM gtfs WHERE NOT coalesce(is_deleted, false)', [{name: value for name, value in e.items() if name != 'id'} for e in gtfs if not e['is_deleted']])
query('SELECT id, vehicle.position.latitude, vehicle.position.longitude FROM gtfs WHERE vehicle IS NOT NULL',
      [{'id': e['id'], **{name: e['vehicle']['position'][name] for name in ['latitude', 'longitude']}} for e in gtfs if e['vehicle']])
query('SELECT trip_update.trip.trip_id, stop.stop_id, stop.arrival.delay // 60 AS minutes FROM gtfs, unnest(trip_update.stop_time_update) a(stop) WHERE stop.arrival.delay > 60',
      [{'trip_id': e['trip_update']['trip']['trip_id'], 'stop_id': s['stop_id'], 'minutes': s['arrival']['delay'] // 60}
       for e in gtfs if e['trip_update'] for s in e['trip_update']['stop_time_update'] if s['arrival']['delay'] > 60])

# Google Cloud Events: the values of a Firestore document are maps and arrays of further values.
address = lambda city: {'map_value': {'fields': {'city': {'string_value': city}, 'floors': {'array_value': {'values': [{'integer_value': 3}, {'null_value': 0}]}}}}}
document = lambda city: {'name': f'users/{city}', 'fields': {'address': address(city), 'score': {'double_value': 1.5}}, 'update_time': {'seconds': NOW, 'nanos': 123_456_789}}
events = protobuf_topic('firestore', [DocumentEventData.pb()(value=document('Oslo')), DocumentEventData.pb()(old_value=document('Lima'))])
city = lambda document: document['fields']['address']['map_value']['fields']['city']['string_value']
query('SELECT value_value.fields, value_value.update_time FROM firestore WHERE value_value IS NOT NULL',
      [{'fields': e['value']['fields'], 'update_time': e['value']['update_time']} for e in events if e['value']])
query("SELECT coalesce(value_value, old_value).fields['address'].map_value.fields['city'] ->> 'string_value' AS city FROM firestore", [{'city': city(e['value'] or e['old_value'])} for e in events])

# descriptor.proto: a message has nested messages.
descriptors = protobuf_topic('descriptors', [FileDescriptorProto.FromString(type.DESCRIPTOR.file.serialized_pb) for type in [TracesData, FeedEntity]])
query("SELECT m.name, inner_type ->> 'name' AS nested, json_array_length(inner_type, 'field') AS fields FROM descriptors, unnest(message_type) a(m), unnest(m.nested_type) b(inner_type)",
      [{'name': m['name'], 'nested': inner['name'], 'fields': len(inner['field'])} for d in descriptors for m in d['message_type'] for inner in m['nested_type']])
query("SELECT m.nested_type FROM descriptors, unnest(message_type) a(m) WHERE m.name = 'VehicleDescriptor' OR m.name = 'TranslatedString'",
      [{'nested_type': m['nested_type']} for d in descriptors for m in d['message_type'] if m['name'] in ['VehicleDescriptor', 'TranslatedString']])

# The schema with which the implementations of Avro test each other. Its Node has children.
source = (pathlib.Path(avro.__file__).parent / 'interop.avsc').read_text()
schema = avro.schema.parse(source)
node = lambda label, depth: {'label': label, 'children': [node(f'{label}.{at}', depth - 1) for at in range(depth)]}


def written(n):
    out = io.BytesIO()
    avro.io.DatumWriter(schema).write({
        'intField': -n, 'longField': 2**62 + n, 'stringField': '😀', 'boolField': n == 1, 'floatField': 0.5, 'doubleField': n / 7, 'bytesField': b'\xfe', 'nullField': None,
        'arrayField': [5.0, -0.25], 'mapField': {'a': {'label': 'b'}}, 'unionField': [True, 12.5, False, 1.5][n], 'enumField': 'ABCA'[n], 'fixedField': R.randbytes(16),
        'recordField': node(str(n), n)}, avro.io.BinaryEncoder(out))
    return out.getvalue()


bodies = list(map(written, range(4)))
topics.append({'name': 'interop', 'type': 'AVRO', 'files': {'interop.avsc': {'schema': json.dumps(json.loads(source)), 'imports': []}}, 'values': list(map(text, bodies))})
interop = [avro.io.DatumReader(schema).read(avro.io.BinaryDecoder(io.BytesIO(body))) for body in bodies]
NAMES = ['longField', 'stringField', 'doubleField', 'arrayField', 'mapField', 'enumField', 'recordField']
query(f"SELECT {', '.join(NAMES)}, fixedField, unionField.double FROM interop",
      [{**{name: one[name] for name in NAMES}, 'fixedField': text(one['fixedField']), 'double': None if isinstance(one['unionField'], bool) else one['unionField']} for one in interop])
query("SELECT intField FROM interop WHERE (recordField ->> '$.children[1].children[0].label') LIKE '%.1.0'", [{'intField': one['intField']} for one in interop if len(one['recordField']['children']) > 1])
query('SELECT recordField.children[-1] AS youngest FROM interop WHERE len(recordField.children) > 0', [{'youngest': one['recordField']['children'][-1]} for one in interop if one['recordField']['children']])

pathlib.Path(__file__).with_name('recorded.json').write_text(json.dumps({'topics': topics, 'queries': queries}, indent=2, ensure_ascii=False) + '\n')
