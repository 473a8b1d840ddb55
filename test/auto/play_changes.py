"""Plays histories of schemas against a broker, and compares derived topics, SQL and delta-rs with what fastavro and Google's library read.

play_changes.py BOOTSTRAP HTTP STORE FIRST_SEED SEEDS HISTORIES. Each seed is a topic whose schema has so many histories side by side, so
they share their records and queries. A query is set at each version. Each record contains itself once more in a recursive field. Half of
the topics have a subject for each type of event, and also get a type with the same simple name. Differences go to stderr, and make the exit code 1.
"""
import base64
import collections
import decimal
import json
import os
import random
import re
import struct
import sys
import time
from concurrent.futures import ThreadPoolExecutor

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
import deltalake
from cluster_client import ask, call, consumed, post, producer, store
from schema_changes import VERSIONS, AvroChanges, Proto2Changes, ProtobufChanges, Unresolved, is_struct, members_of, shown, types_in, values_of

first_seed, seeds, size = map(int, sys.argv[4:])
KINDS = [(AvroChanges, "BACKWARD"), (ProtobufChanges, "BACKWARD"), (AvroChanges, "FORWARD"), (ProtobufChanges, "BACKWARD"), (AvroChanges, "BACKWARD"), (Proto2Changes, "BACKWARD")]
counts, changes = collections.Counter(), collections.Counter()
Record = collections.namedtuple("Record", "version parts data")


def paths_in(type, path=()):
    """The paths of the fields that are not in a list or a map, with their types."""
    for name, inner in members_of(type):
        yield (*path, name), inner
        yield from paths_in(inner, (*path, name))


def value_at(value, path):
    return value if value is None or not path else value_at(value.get(path[0]), path[1:])


def has_other_column(type, value):
    """Whether a value of a table has something in a member that its type lacks."""
    inner = type if is_struct(type) else values_of(type)[0]
    if value is None:
        return False
    if "item" in inner:
        return any(has_other_column(inner["item"], item) for item in (dict(value).values() if inner["kind"] == "map" else value))
    members = dict(members_of(type))
    return isinstance(value, dict) and any(has_other_column(members[name], one) if name in members else one is not None for name, one in value.items())


def seen(type, value, *how):
    try:
        return shown(type, value, *how)
    except (AttributeError, TypeError, ValueError, decimal.InvalidOperation):
        return f"the other type {value!r}"


class Topic:
    def __init__(self, seed):
        self.name, self.random = f"t{seed}", random.Random(seed)
        self.format, self.level = KINDS[seed % len(KINDS)]
        self.histories = [self.format(random.Random(f"{seed} {at}"), 1 + 300 * at, self.level == "FORWARD") for at in range(size)]
        # From this version on, there are records of the namesake. With Avro, the topic's subject may also list both types.
        self.namesake_from = self.random.randrange(VERSIONS) if (seed + seed // len(KINDS)) % 2 else None
        self.subject = f"{self.name}-value" if self.namesake_from is None else f"{self.name}-Root"
        self.lists_types = self.namesake_from is not None and self.format is AvroChanges and self.random.random() < 0.6
        # From this version on, the record is one of several types of events.
        may_be_union = self.format is AvroChanges and self.level == "BACKWARD" and self.namesake_from is None
        self.union_from = self.random.randint(1, 2 * VERSIONS) if may_be_union else VERSIONS
        self.ids, self.records, self.queries = [], [], []

    def differs(self, history, text):
        counts["differences"] += 1
        versions = "\n".join(self.format.schema([history], version, False) for version in range(VERSIONS)) if history else ""
        print(f"{self.name}, {text}\n{versions}\n", file=sys.stderr, flush=True)

    def read(self, history, record, known, use=None):
        use = use or ("newer" if record.version > known else "older")
        return history.read(record.parts[self.histories.index(history)], record.version, known, use)

    def part(self, history, version, may_fail):
        """A value that fails a query takes its record from the other histories too, so most records avoid such values."""
        for _ in range(30):
            data = history.encoded(version)
            try:
                for known in [] if may_fail else range(VERSIONS):
                    history.read(data, version, known, "newer" if version > known else "older")
                break
            except Unresolved:
                continue
        return data

    def register(self, subject, schema):
        return post(f"/subjects/{subject}/versions", {"schemaType": self.format.schema_type, "schema": schema})["id"]

    def send(self, schema_id, version, parts, data):
        self.records.append(Record(version, parts, struct.pack(">bI", 0, schema_id) + data))
        producer.produce(self.name, self.records[-1].data)

    def produce(self, newest):
        for at in range(10):
            version = newest if at < 8 else self.random.randint(0, newest)
            free = self.random.sample(self.histories, min(size, 5) if at % 2 else 0)
            parts = [self.part(history, version, history in free) for history in self.histories]
            self.send(self.ids[version], version, parts, self.format.message(len(self.records), b"".join(parts), version >= self.union_from))
        if self.namesake_from is not None and newest >= self.namesake_from:
            schema, data = self.format.namesake(self.histories, len(self.records))
            self.send(self.register(f"{self.name}-other.Root", schema), None, None, data)
        assert producer.flush(120) == 0

    def derive(self, version):
        """Each field is copied, and each top-level one is also typed, as for any expression."""
        root, columns = ("Root",) if version >= self.union_from else (), []
        for history in self.histories:
            for path, type in paths_in(history.versions[version]):
                field = ".".join(f'"{name}"' for name in root + path)
                is_typed = len(path) == 1 and history.fits_expressions(version) and not history.gains_members(version, type)
                columns += [(sql, history, path, type) for sql in [field, f"coalesce({field}, NULL)"][: 1 + is_typed]]
        items = ", ".join(f"{sql} AS c{at}" for at, (sql, *_) in enumerate(columns))
        sql = f"SELECT {'.'.join((*root, 'id'))} AS id, {'.'.join((*root, 'parent'))} AS parent, card::VARCHAR AS card, {items} FROM {self.name}"
        query = {"name": f"{self.name}-{version}", "sql": sql, "onError": "list", "configs": {"bayou.value.format": "bytes"}}
        try:
            post("/api/v1/derived-topics", query)
        except AssertionError:
            # A column has its old form until the backfill ends, for which a request waits only for a while.
            counts["queries that had to wait"] += 1
            self.settled()
            post("/api/v1/derived-topics", query)
        self.queries.append(columns)

    def play(self):
        post("/api/v1/topics", {"name": self.name, "partitions": 1, "configs": {"bayou.value.format": "auto"}})
        call("PUT", f"/config/{self.name}-value", {"compatibility": "NONE"})
        call("PUT", f"/config/{self.subject}", {"compatibility": self.level})
        for version in range(VERSIONS):
            schema = self.format.schema(self.histories, version, version >= self.union_from)
            self.ids.append(self.register(self.subject, schema))
            if self.lists_types:
                self.register(f"{self.name}-value", f"[{schema}, {self.format.namesake(self.histories, 0)[0]}]")
            # Only records lead to the subject of their type.
            steps = [self.produce, self.derive]
            for step in steps if version == 0 and self.namesake_from is not None else self.random.sample(steps, 2):
                step(version)
        for version in range(VERSIONS):
            self.check_derived(version)
        self.check_table()
        counts["histories"] += size
        counts["histories beside a namesake"] += size * (self.namesake_from is not None)
        counts["histories with a union subject"] += size * self.lists_types
        changes.update(f"{self.format.schema_type} {name}" for history in self.histories for name in history.made)

    def has_member(self, version, name):
        types = [type for history in self.histories for type in types_in(history.versions[version])]
        names = [f"f{field['number']}" for type in types for field in type.get("fields", [])]
        return name in names + [type.get("name", "").rstrip("x") for type in types]

    def check_derived(self, known):
        name = f"{self.name}-{known}"
        while (status := call("GET", f"/api/v1/derived-topics/{name}"))["lag"] != 0:
            assert status["state"] == "running", status
            time.sleep(0.1)
        failures = {one["offset"]: one for one in call("GET", f"/api/v1/derived-topics/{name}/errors?limit=100")["failures"]}
        values = consumed(name, 1, len(self.records) - len(failures)).values()
        rows = {row["id"]: row for row in (json.loads(value, parse_float=decimal.Decimal) for value in values)}
        call("DELETE", f"/api/v1/topics/{name}")
        for id, record in enumerate(self.records):
            where, wanted = f"query of version {known}, record {id} of version {record.version}", {}
            if record.version is None:
                if (got := {key: value for key, value in rows.get(id, {}).items() if value is not None}) != {"id": id, "card": "4000"}:
                    self.differs(None, f"{where}: the namesake is {got}")
                continue
            for history in self.histories:
                try:
                    wanted[history] = self.read(history, record, known)
                except Unresolved:
                    # A field that is only copied may have any type.
                    is_typed = not any(history.gains_members(known, type) for _, type in members_of(history.versions[known]))
                    if is_typed and id not in failures:
                        self.differs(history, f"{where}: a consumer cannot read it, but it has not failed")
            if id in failures:
                # A struct in an expression also has the columns of removed fields and branches, whose older versions may have had several types.
                is_removed = not any(self.has_member(known, name) for name in re.findall(r"[fR]\d+", str(failures[id]["field"]))[-1:])
                counts["failed as a consumer does" if len(wanted) < size else "failed otherwise"] += 1
                if len(wanted) == size and not (is_removed and failures[id]["kind"] == "type"):
                    owners = [history for _, history, path, _ in self.queries[known] if path[0] in str(failures[id]["field"]).split(".")]
                    self.differs(owners and owners[0], f"{where}: a consumer can read it, but it has failed: {failures[id]}")
                continue
            for at, (sql, history, path, type) in enumerate(self.queries[known]):
                counts["derived values"] += 1
                in_parent = {f"parent.{sql}": rows[id]["parent"].get(path[0])} if len(path) == 1 else {}
                for what, got in {sql: rows[id][f"c{at}"], **in_parent}.items():
                    if history in wanted and seen(type, got, base64.b64decode) != value_at(wanted[history], path):
                        self.differs(history, f"{where}: {what} is {got!r}, not {value_at(wanted[history], path)!r}")

    def select(self, items):
        answer = post("/api/v1/sql", {"sql": f"SELECT {items} FROM {self.name}", "limit": 1000, "allowIncomplete": True})
        return [dict(zip((column["name"] for column in answer["columns"]), row)) for row in answer["rows"]], answer["warnings"]

    def settled(self):
        """Returns all rows once no backfill is under way."""
        while True:
            rows, warnings = self.select("*")
            if not any("backfill" in warning for warning in warnings):
                return rows

    def check_table(self):
        root = ("Root",) if self.union_from < VERSIONS else ()
        readers = {"SQL": self.settled(), "delta-rs": deltalake.DeltaTable(f"{store}/topics/{self.name}").to_pyarrow_table().to_pylist()}
        assert all(sorted(row["offset"] for row in rows) == list(range(len(self.records))) for rows in readers.values())
        for history in self.histories:
            wrong, filled = {}, collections.defaultdict(set)
            for reader, row in [(reader, row) for reader, rows in readers.items() for row in rows]:
                try:
                    record, absent = self.records[row["offset"]], collections.defaultdict(lambda: None)
                    wanted = absent if record.version is None else self.read(history, record, VERSIONS - 1, "table")
                except Unresolved:
                    continue
                for name, type in members_of(history.versions[-1]):
                    counts["table values"] += 1
                    filled[name] |= set() if wanted[name] is None else {row["offset"]}
                    if seen(type, got := value_at(row, (*root, name))) != wanted[name]:
                        # Only a record that has lost its last field, or a union that has lost branches, may be in another column.
                        may_move = record.version is not None and (history.has_emptied(name) or history.has_narrowed(name, record.version))
                        # SQL lacks nothing if the other column is within the one that is selected.
                        if may_move and has_other_column(type, got):
                            counts["in another column of the same struct"] += 1
                            continue
                        wrong.setdefault((name, may_move), f"{reader}, record {row['offset']}: {name} is {got!r}, not {wanted[name]!r}")
            for (name, may_move), text in wrong.items():
                if not may_move:
                    self.differs(history, text)
                    continue
                rows, warnings = self.select(f'"offset", {".".join((*root, name))} AS named')
                if any("another version of its schema" in warning or "is not always" in warning for warning in warnings):
                    counts["in another column with a warning"] += 1
                elif filled[name] <= {row["offset"] for row in rows if row["named"] is not None}:
                    counts["in another column, which SQL reads under the field's name"] += 1
                else:
                    self.differs(history, f"{text}, and SQL does not warn")


def played(seed):
    topic = Topic(seed)
    try:
        topic.play()
    except AssertionError as error:
        topic.differs(None, str(error)[:1000])
    print(f"seed {seed} is done: {dict(counts)}", file=sys.stderr, flush=True)
    return topic.name, [record.data for record in topic.records]


with ThreadPoolExecutor(3) as pool:
    topics = list(pool.map(played, range(first_seed, first_seed + seeds)))
# The records now come from the tables.
ask("kill")
for name, sent in topics:
    assert list(consumed(name, 1, len(sent)).values()) == sent, f"{name}: consumers get other bytes"
print(json.dumps({**counts, "changes": changes}))
sys.exit(counts["differences"] > 0)
