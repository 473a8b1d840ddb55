"""Plays histories of schemas against a cluster, and compares its tables with what a consumer with the newest schema reads.

play_histories.py BOOTSTRAP HTTP STORE FIRST_SEED SEEDS STEPS. A line `move TOPIC` or `kill` of its output asks the caller to do that; it goes on
after a line of input. Exit code 1 with the seed and the difference if a table is wrong.
"""
import datetime
import json
import os
import random
import struct
import sys
from pathlib import Path

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
sys.path.insert(0, str(Path(__file__).parent.parent / "support"))
import deltalake
import polars
from cluster_client import ask, client, consumed, http, post, producer, store
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from pyiceberg.catalog.rest import RestCatalog
from read_delta import duckdb_connection
from schema_histories import FORMATS, Connect, Json, normal

first_seed, seeds, steps = map(int, sys.argv[4:])
PARTITIONS = 2
admin = AdminClient(client)
counts = {"right": 0, "warned": 0, "rows": 0}


def without_empty(value):
    """PyIceberg returns a list or map of structs that is null as an empty one."""
    if isinstance(value, dict):
        return {name: without_empty(inner) for name, inner in value.items()} or None
    return [without_empty(item) for item in value] or None if isinstance(value, list) else value


def without_zones(value):
    """The timestamps of Debezium are local times."""
    if isinstance(value, dict):
        return {name: without_zones(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [without_zones(item) for item in value]
    return value.replace(tzinfo=None) if isinstance(value, datetime.datetime) else value


class Topic:
    def __init__(self, format, seed):
        self.name = f"{format}-{seed}"
        self.random = random.Random(self.name)
        self.history = FORMATS[format](self.random)
        self.ids = []
        # By partition and offset: the bytes, and the function that reads them.
        self.sent = {}
        before = self.random.choice(["auto", "auto", "bytes", "schema" if self.history.schema_type else "json"])
        self.auto_at = 0 if before == "auto" else self.random.randrange(1, steps)
        split = {"bayou.shard.partitions": "1"} if self.random.random() < 0.25 else {}
        post("/api/v1/topics", {"name": self.name, "partitions": PARTITIONS, "configs": {"bayou.value.format": before, **split}})
        self.register()

    def register(self):
        history = self.history
        if history.schema_type is not None:
            schema = {"schemaType": history.schema_type, "schema": history.text(len(history.versions) - 1)}
            self.ids.append(post(f"/subjects/{self.name}-value/versions", schema)["id"])

    def produce(self, count):
        newest = len(self.history.versions) - 1
        for _ in range(count):
            version = newest if self.random.random() < 0.6 else self.random.randint(0, newest)
            data, read = self.history.message(version)
            data = (struct.pack(">bI", 0, self.ids[version]) if self.ids else b"") + data
            if self.random.random() < 0.03:
                data, read = None, dict

            def delivered(error, message, data=data, read=read):
                assert error is None, error
                self.sent[message.partition(), message.offset()] = data, read

            producer.produce(self.name, data, b"key", self.random.randrange(PARTITIONS), delivered)
        assert producer.flush(120) == 0

    def step(self, number):
        if number == self.auto_at > 0:
            entry = ConfigEntry("bayou.value.format", "auto", incremental_operation=AlterConfigOpType.SET)
            for done in admin.incremental_alter_configs([ConfigResource("topic", self.name, incremental_configs=[entry])]).values():
                done.result()
        if self.random.random() < 0.7:
            self.history.evolve()
            self.register()
        # Many small flushes are merged.
        for _ in range(self.random.choice([1, 1, 2, 40])):
            self.produce(self.random.randint(1, 6))
        if self.random.random() < 0.2:
            ask(f"move {self.name}")

    def difference(self, rows, seen=lambda value: value):
        """`rows`: dicts by column. Returns None if they are right."""
        root, is_inferred = self.history.versions[-1], isinstance(self.history, Json)
        got = {(row["partition"], row["offset"]): normal(root, row, is_inferred) for row in rows}
        if len(rows) != len(self.sent) or got.keys() != self.sent.keys():
            return f"{len(rows)} rows for {len(self.sent)} records"
        for place, (_, read) in self.sent.items():
            wanted = normal(root, read(), is_inferred)
            if isinstance(self.history, Connect):
                wanted = without_zones(wanted)
            if seen(got[place]) != seen(wanted):
                return f"at {place}\n   got {got[place]}\nwanted {wanted}"
        return None

    def query(self):
        answer = post("/api/v1/sql", {"sql": f'SELECT * FROM "{self.name}"', "limit": 100_000, "allowIncomplete": True})
        names = [column["name"] for column in answer["columns"]]
        return [dict(zip(names, row)) for row in answer["rows"]], answer["warnings"]

    def check_sql(self, number):
        rows, warnings = self.query()
        if number < self.auto_at:
            return
        counts["warned" if warnings else "right"] += 1
        difference = None if warnings else self.difference(rows)
        assert difference is None, f"{self.name}, step {number}, SQL without a warning: {difference}"

    def check_all(self, catalog, duckdb):
        # A query waits for the job only for a while.
        for _ in range(10):
            rows, warnings = self.query()
            if not warnings:
                break
        assert not warnings, f"{self.name}: {warnings}"
        location = f"{store}/topics/{self.name}"
        readers = {
            "SQL": lambda: rows,
            "delta-rs": lambda: deltalake.DeltaTable(location).to_pyarrow_table().to_pylist(),
            "DuckDB": lambda: duckdb.execute(f"FROM delta_scan('{location}')").to_arrow_table().to_pylist(),
            "Polars": lambda: polars.read_delta(location).to_arrow().to_pylist(),
            "PyIceberg": lambda: catalog.load_table(("topics", self.name)).scan().to_arrow().to_pylist(),
        }
        for name, read in readers.items():
            difference = self.difference(read(), without_empty) if name == "PyIceberg" else self.difference(read())
            assert difference is None, f"{self.name}, {name}: {difference}"
        counts["rows"] += len(rows)

    def check_bytes(self):
        got = consumed(self.name, PARTITIONS, len(self.sent))
        assert got == {place: data for place, (data, _) in self.sent.items()}, f"{self.name}: consumers get other bytes"


topics = [Topic(format, seed) for seed in range(first_seed, first_seed + seeds) for format in os.environ.get("FORMATS", " ".join(FORMATS)).split()]
kill_at = random.Random(first_seed).randrange(1, steps)
for number in range(steps):
    for topic in topics:
        topic.step(number)
    if number == kill_at:
        ask("kill")
    for topic in topics:
        topic.check_sql(number)
catalog, duckdb = RestCatalog("bayou", uri=f"{http}/iceberg"), duckdb_connection()
for topic in topics:
    topic.check_all(catalog, duckdb)
# The records now come from the tables.
ask("kill")
for topic in topics:
    topic.check_bytes()
print(json.dumps(counts))
