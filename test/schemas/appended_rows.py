"""Rows that delta-rs and DuckDB append to topics with schemas reach Confluent's deserializers, and keep their bytes.

Usage: appended_rows.py KAFKA_ADDRESS HTTP_URL
"""
import datetime
import importlib
import json
import pathlib
import sys
import tempfile
import time
import urllib.request
from decimal import Decimal

import grpc_tools
import pyarrow as pa
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from deltalake import DeltaTable, write_deltalake
from deltalake.exceptions import CommitFailedError
from google.protobuf.json_format import ParseDict
from grpc_tools import protoc

sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / 'support'))
import read_delta

address, url = sys.argv[1:]
registry = SchemaRegistryClient({'url': url})
admin = AdminClient({'bootstrap.servers': address})
producer = Producer({'bootstrap.servers': address, 'partitioner': 'murmur2'})
consumer = Consumer({'bootstrap.servers': address, 'group.id': 'appended', 'fetch.wait.max.ms': 20})
NOON = datetime.datetime(2026, 3, 1, 12, 0, 0, 5000, datetime.timezone.utc)


def until(what, check):
    deadline = time.monotonic() + 120
    while not check():
        assert time.monotonic() < deadline, what
        time.sleep(0.05)


class Topic:
    def __init__(self, name, partitions=1, **configs):
        self.name, self.partitions = name, partitions
        self.value, self.key = (SerializationContext(name, field) for field in (MessageField.VALUE, MessageField.KEY))
        configs = {'bayou.value.format': 'schema', **configs}
        admin.create_topics([NewTopic(name, partitions, config=configs)])[name].result()
        until('the table', lambda: self.state()['version'] is not None)
        self.path = self.state()['location']

    def state(self):
        return json.load(urllib.request.urlopen(f'{url}/v1/topics/{self.name}'))['table']

    def produce(self, value, key=None):
        producer.produce(self.name, value, key)
        assert producer.flush(60) == 0
        until('the flush', lambda: 'valueTemplate' in self.schema().names)

    def schema(self):
        return pa.schema(DeltaTable(self.path).schema().to_arrow())

    def append(self, *rows):
        write_deltalake(self.path, pa.Table.from_pylist(list(rows), self.schema()), mode='append')

    def update(self, updates, predicate=None):
        self.change(lambda table: table.update(updates, predicate=predicate))

    def change(self, job):
        def is_done():
            try:
                return job(DeltaTable(self.path))
            except CommitFailedError:
                return False
        until('an update without a conflict', is_done)

    def insert_with_duckdb(self, *rows):
        database = read_delta.duckdb_connection()
        database.register('incoming', pa.Table.from_pylist(list(rows), self.schema()))
        database.execute(f"ATTACH '{self.path}' AS target (TYPE delta); INSERT INTO target BY NAME FROM incoming; DETACH target")

    def messages(self, count):
        consumer.assign([TopicPartition(self.name, partition, 0) for partition in range(self.partitions)])
        found = []
        until(f'{count} messages of {self.name}', lambda: found.extend(consumer.consume(count, 0.05)) or len(found) >= count)
        consumer.unassign()
        return sorted(found, key=lambda message: (message.partition(), message.offset()))

    def values(self, count):
        return [message.value() for message in self.messages(count)]

    def column(self, name):
        return [row[1] for row in sorted(read_delta.query('deltalake', self.path, None, f'SELECT "offset", "{name}" FROM {{}}')[0])]

    def await_rows(self, count):
        until('the rows', lambda: len(self.column('partition')) == count)

    def await_backfill(self):
        until('the backfill', lambda: self.values(1) and 'retype' in next(iter(DeltaTable(self.path).history(1))).get('operationParameters', {}))

    def whole_offsets(self):
        return sorted(row[0] for row in read_delta.query('deltalake', self.path, None, 'SELECT "offset" FROM {} WHERE "valueBytes" IS NOT NULL')[0])


def record(name, *fields):
    return {'type': 'record', 'name': name, 'fields': [dict(zip(('name', 'type', 'default'), field)) for field in fields]}


def avro():
    price = {'type': 'bytes', 'logicalType': 'decimal', 'precision': 12, 'scale': 2}
    fields = [
        ('id', 'int'),
        ('timestamp', {'type': 'long', 'logicalType': 'timestamp-millis'}),
        ('state', {'type': 'enum', 'name': 'State', 'symbols': ['NEW', 'PAID']}),
        ('items', {'type': 'array', 'items': record('Item', ('price', price), ('note', ['null', 'string']))}),
        ('sizes', {'type': 'map', 'values': 'long'}),
        ('either', ['null', 'long', 'string']),
    ]
    order = {'id': 1, 'timestamp': NOON, 'state': 'PAID', 'items': [{'price': Decimal('-1.50'), 'note': None}, {'price': Decimal('300.00'), 'note': 'é'}], 'sizes': {'a': 2**60}, 'either': 'x'}
    row = {**order, 'either': {'string': 'x'}}
    topic = Topic('orders')
    serialize = AvroSerializer(registry, json.dumps(record('Order', *fields)))
    topic.produce(serialize(order, topic.value))
    topic.append({**row, 'id': 2})
    topic.insert_with_duckdb({**row, 'id': 3, 'items': [], 'sizes': {}})
    expected = [serialize(value, topic.value) for value in (order, {**order, 'id': 2}, {**order, 'id': 3, 'items': [], 'sizes': {}})]
    assert topic.values(3) == expected
    assert topic.whole_offsets() == []

    # The table has no column for the new field yet.
    second = registry.register_schema('orders-value', Schema(json.dumps(record('Order', *fields, ('country', 'string', 'NO'))), 'AVRO'))
    topic.append({**row, 'id': 4})
    # This file is held back, and later ones pass it.
    topic.append({**row, 'id': 5, 'state': 'LOST'})
    topic.append({'key': b'gone'})
    assert topic.values(5)[4] is None
    topic.update({'state': "'PAID'"}, 'id = 5')
    values = topic.values(6)
    assert values[:3] == expected and int.from_bytes(values[3][:5], 'big') == second
    assert AvroDeserializer(registry)(values[3], topic.value) == {**order, 'id': 4, 'country': 'NO'}
    assert AvroDeserializer(registry)(values[5], topic.value) == {**order, 'id': 5, 'country': 'NO'}

    registry.delete_subject('orders-value')
    DeltaTable(topic.path).optimize.compact()
    assert topic.values(6) == values
    DeltaTable(topic.path).update({'id': '7'}, predicate='id = 2')
    until('the update', lambda: topic.values(6)[1] == serialize({**order, 'id': 7}, topic.value))


def before_the_first_message():
    topic = Topic('fresh')
    rows = pa.table({'ID': pa.array([7], pa.int32()), 'tags': [['a']], 'price': pa.array([Decimal('1.5')], pa.decimal128(4, 1))})
    write_deltalake(topic.path, rows, mode='append', schema_mode='merge')
    consumer.get_watermark_offsets(TopicPartition('fresh', 0))
    until('the refusal', lambda: b'no usable schema' in urllib.request.urlopen(f'{url}/api/v1/topics/fresh/table').read())
    schema = record('Fresh', ('id', 'long'), ('tags', {'type': 'array', 'items': 'string'}), ('price', 'double'))
    registry.register_schema('fresh-value', Schema(json.dumps(schema), 'AVRO'))
    write_deltalake(topic.path, rows, mode='append', schema_mode='merge')
    assert AvroDeserializer(registry)(topic.values(1)[0], topic.value) == {'id': 7, 'tags': ['a'], 'price': 1.5}


def keys():
    topic = Topic('users', 5, **{'bayou.key.format': 'schema', 'cleanup.policy': 'compact'})
    key = AvroSerializer(registry, json.dumps(record('Key', ('id', 'long'))))({'id': 42}, topic.key)
    value = AvroSerializer(registry, '"string"')('Ann', topic.value)
    topic.produce(value, key)
    topic.append({'keyFields': {'id': 42}, 'value': 'Ann'}, {'keyFields': {'id': 42}})
    messages = topic.messages(3)
    assert [(message.key(), message.value()) for message in messages] == [(key, value), (key, value), (key, None)]
    assert len({message.partition() for message in messages}) == 1


def protobuf(folder):
    pathlib.Path(folder, 'visit.proto').write_text('''syntax = "proto3"; import "google/protobuf/timestamp.proto";
        message Visit {
          enum Kind { NONE = 0; WEB = 1; } message Page { string url = 1; }
          repeated sint32 steps = 7; uint64 big = 1; int32 zero = 2; Kind kind = 3; repeated Page pages = 4; map<string, double> scores = 5;
          google.protobuf.Timestamp at = 6; oneof who { int64 user = 8; string guest = 9; } sfixed32 delta = 10;
        }''')
    include = pathlib.Path(grpc_tools.__file__).parent / '_proto'
    assert protoc.main(['protoc', f'-I{folder}', f'-I{include}', f'--python_out={folder}', 'visit.proto']) == 0
    sys.path.insert(0, folder)
    Visit = importlib.import_module('visit_pb2').Visit
    row = {'steps': [-1, 300], 'big': 2**64 - 1, 'zero': 0, 'kind': 'WEB', 'pages': [{'url': '/'}, {'url': ''}], 'scores': {'a': 0.5}, 'user': 0, 'delta': -2}
    visit = ParseDict({**row, 'at': '2026-03-01T12:00:00.005000007Z'}, Visit())
    topic = Topic('visits')
    topic.produce(ProtobufSerializer(Visit, registry)(visit, topic.value))
    topic.append({**row, 'big': Decimal(row['big']), 'at': NOON, 'at_nanos': 7}, {'guest': 'g'})
    produced, appended, sparse = topic.values(3)
    assert appended == produced
    assert ProtobufDeserializer(Visit)(sparse, topic.value) == Visit(guest='g')
    assert topic.whole_offsets() == []


def json_schema():
    topic = Topic('notes')
    schema = json.dumps({'title': 'Note', 'type': 'object', 'properties': {'text': {'type': 'string'}}})
    topic.produce(JSONSerializer(schema, registry)({'text': 'a'}, topic.value))
    topic.append({'text': 'b'})
    produced, appended = topic.values(2)
    assert appended[:5] == produced[:5] and JSONDeserializer(schema)(appended, topic.value) == {'text': 'b'}
    assert topic.whole_offsets() == []


def updates_that_do_not_fit():
    topic = Topic('states', **{'bayou.value.format': 'auto'})
    schema = record('Order', ('id', 'int'), ('state', {'type': 'enum', 'name': 'State', 'symbols': ['PAID', 'OPEN']}), ('note', 'string'))
    serialize = AvroSerializer(registry, json.dumps(schema))
    sent = [serialize({'id': n, 'state': 'OPEN', 'note': 'n'}, topic.value) for n in range(4)]
    # The last value is stored as bytes, so that a backfill follows the updates.
    for value in [*sent, b'?']:
        topic.produce(value)
    topic.await_rows(5)
    topic.update({'state': "'CANCELLED'"}, 'id = 0')
    topic.update({'note': 'NULL'}, 'id = 1')
    topic.update({'id': str(2**40)}, 'id = 2')
    topic.update({'id': 'id + 0'})
    expected = [{'id': 0, 'state': 'CANCELLED', 'note': 'n'}, {'id': 1, 'state': 'OPEN'}, {'id': 2**40, 'state': 'OPEN', 'note': 'n'}]
    topic.await_backfill()
    values = topic.values(4)
    assert [json.loads(value) for value in values[:3]] == expected and values[3] == sent[3], values
    assert topic.column('state') == ['CANCELLED', 'OPEN', 'OPEN', 'OPEN', None] and topic.column('note') == ['n', None, 'n', 'n', None]


def updates_of_rows_stored_as_bytes():
    topic = Topic('people', **{'bayou.value.format': 'auto'})
    sent = [b'{"id":%d,"email":"a@example.org","name":"O\\u0027\\u004eeil","tags":["x"],"at":"2026-03-01T12:00:00.000001Z"}' % n for n in range(5)]
    for value in sent:
        topic.produce(value)
    topic.await_rows(5)
    assert topic.whole_offsets() == [0, 1, 2, 3, 4]
    topic.update({'email': "'hidden'"}, 'id = 0')
    topic.update({'email': 'NULL'}, 'id = 1')
    topic.update({'tags': "make_array('y')"}, 'id = 2')
    # No consumer gets the old bytes a second after the commit.
    time.sleep(1.1)
    assert b'hidden' in topic.values(5)[0]
    topic.await_backfill()
    merge = DeltaTable(topic.path).merge(pa.table({'id': [3, 9], 'email': ['merged', 'new']}), 't.id = s.id', source_alias='s', target_alias='t')
    merge.when_matched_update({'email': 's.email'}).when_not_matched_insert({'id': 's.id', 'email': 's.email'}).execute()
    until('the merge', lambda: b'merged' in topic.values(6)[3])
    values, old = topic.values(6), [json.loads(value) for value in sent]
    del old[1]['email']
    expected = [{**old[0], 'email': 'hidden'}, old[1], {**old[2], 'tags': ['y']}, {**old[3], 'email': 'merged'}]
    assert [json.loads(value) for value in values[:4]] == expected and values[4] == sent[4], values


def deletes_change_no_other_message():
    topic = Topic('thinned', **{'bayou.value.format': 'auto'})

    def prefix(default):
        schema = record('Row', ('id', 'int'), *([('land', 'string', default)] if default else []))
        return b'\0' + registry.register_schema('thinned-value', Schema(json.dumps(schema), 'AVRO')).to_bytes(4, 'big')

    # A number with a needless second byte keeps a message as bytes.
    sent = [prefix(None) + b'\x80\0', prefix(None) + b'\x82\0', prefix('de') + b'\x04\x02x']
    for value in sent:
        topic.produce(value)
    until('the default', lambda: 'land' in topic.schema().names and topic.column('land') == ['de', 'de', 'x'])
    topic.update({'land': "'updated'"}, 'id = 1')
    until('the update', lambda: b'updated' in topic.values(3)[1])
    topic.change(lambda table: table.delete('id = 1'))
    topic.produce(prefix('fr') + b'\x06\x02x')
    until('the new default', lambda: topic.column('land') == ['fr', 'x', 'x'])
    assert topic.whole_offsets() == [0] and topic.values(3)[0] == sent[0]


def another_hint_is_no_update():
    topic = Topic('hinted', **{'bayou.value.format': 'auto', 'bayou.value.json.hints': 'at:epoch-millis'})
    sent = [b'{"id":%d,"at":1700000000,"name":"O\\u0027\\u004eeil"}' % n for n in range(3)]
    for value in sent:
        producer.produce(topic.name, value)
    assert producer.flush(60) == 0
    topic.await_rows(3)
    topic.change(lambda table: table.delete('id = 2'))
    hint = ConfigEntry('bayou.value.json.hints', 'at:epoch-seconds', incremental_operation=AlterConfigOpType.SET)
    for result in admin.incremental_alter_configs([ConfigResource('topic', topic.name, incremental_configs=[hint])]).values():
        result.result()
    until('the new unit', lambda: all(str(at).startswith('2023') for at in topic.column('at')))
    assert topic.values(2) == sent[:2]


another_hint_is_no_update()
deletes_change_no_other_message()
updates_that_do_not_fit()
updates_of_rows_stored_as_bytes()
avro()
before_the_first_message()
keys()
with tempfile.TemporaryDirectory() as folder:
    protobuf(folder)
json_schema()
consumer.close()
print('passed')
