"""A table of the database, and the seeded statements that change it."""
import json
import random
from decimal import Decimal

from values import comparable

KEYS = 60
# The seed picks the layout. All parts of a table have one topic, by these transformations.
LAYOUTS = ["sharded", "plain", "partitioned", "merged"]
ROUTES = {
    "transforms": "partitioned,sharded,merged",
    "transforms.partitioned.type": "io.debezium.transforms.ByLogicalTableRouter",
    "transforms.partitioned.topic.regex": r"(\w+\.app\.partitioned\d+)_\d",
    "transforms.partitioned.topic.replacement": "$1",
    "transforms.partitioned.key.enforce.uniqueness": "false",
    # It adds the name of the table to the key.
    "transforms.sharded.type": "io.debezium.transforms.ByLogicalTableRouter",
    "transforms.sharded.topic.regex": r"(\w+)\.shard\d\.(sharded\d+)",
    "transforms.sharded.topic.replacement": "$1.app.$2",
    # It leaves the keys alone, so two tables have equal ones.
    "transforms.merged.type": "org.apache.kafka.connect.transforms.RegexRouter",
    "transforms.merged.regex": r"(\w+)\.shard\d\.(merged\d+)",
    "transforms.merged.replacement": "$1.app.$2",
}
# What --without can leave out, to find the cause of a difference.
DRAWS = ["sharded", "partitioned", "merged", "truncate", "add_again", "rename", "reorder", "vector"]


class History:
    def __init__(self, database, seed, without):
        self.database, self.rng, self.without = database, random.Random(seed), without
        layout = LAYOUTS[seed % len(LAYOUTS)]
        self.layout = "plain" if layout in without or (layout == "partitioned" and not database.sends_partitions) else layout
        self.name = f"{self.layout}{seed}"
        self.tables = [f"{schema}.{self.name}" for schema in (["shard1", "shard2"] if self.layout in ("sharded", "merged") else ["app"])]
        self.partitions = [f"app.{self.name}_{n}" for n in (1, 2)] if self.layout == "partitioned" else []
        if self.partitions:
            # A snapshot reads the parent too, so that must have another topic.
            self.tables = [f"app.parent{seed}"]
        self.types = {name: type for name, type in database.types.items() if name not in without}
        # A message in JSON is mostly its schema, so only some tables have all types.
        names = self.types if layout == "plain" else ["price", *self.rng.sample(list(self.types), 9)]
        self.columns = {name: self.types[name] for name in names}
        self.has_default = set()
        self.dropped = {}
        # The messages cannot tell all values of these columns. A warning that names one excuses its differences.
        self.doubtful = set()
        # A warning with one of these texts excuses all differences.
        self.excuses = set()
        self.scale = 2
        # Every third table has a key of two columns.
        self.key = ["id", "region"] if seed % 3 == 0 else ["id"]
        self.last_id = 1000
        self.turn = 0

    def create(self):
        columns = ", ".join(f"{self.database.quote(name)} {type.sql}" for name, type in self.columns.items())
        body = f"(id integer, region varchar(2) NOT NULL, home varchar(40), turn integer, {columns}, PRIMARY KEY ({', '.join(self.key)}))"
        creates = [f"CREATE TABLE {table} {body}{' PARTITION BY HASH (id)' if self.partitions else ''};" for table in self.tables]
        creates += [f"CREATE TABLE {part} PARTITION OF {self.tables[0]} FOR VALUES WITH (MODULUS 2, REMAINDER {n});" for n, part in enumerate(self.partitions)]
        return "\n".join([*creates, *(self.upsert(self.rng.choice(self.tables)) for _ in range(20))])

    def draw(self, weights, count=1):
        allowed = {make: weight for make, weight in weights.items() if make.__name__ not in self.without}
        return self.rng.choices(list(allowed), list(allowed.values()), k=count)

    def statements(self, count):
        weights = {self.upsert: 30, self.update: 30, self.delete: 8, self.move: 5, self.transaction: 10, self.load: 2, self.alter: 8}
        chosen = self.draw({**weights, self.truncate: 0.7 * len(self.partitions or self.tables)}, count)
        return "\n".join([*(make(self.rng.choice(self.tables)) for make in chosen), *map(self.upsert, self.tables)])

    def value(self, name):
        type = self.columns[name]
        if self.rng.random() < 0.15 and name not in self.has_default:
            return "NULL"
        if type.large is not None and self.rng.random() < 0.1:
            if type.lacks_placeholder:
                self.doubtful.add(name)
            return type.large.format(self.rng.randrange(10**6))
        return type.literal.format("'" + type.random(self.rng).replace("'", "''") + "'")

    def next_turn(self):
        """MySQL logs no update that changes nothing."""
        self.turn += 1
        return f"turn = {self.turn}"

    def assignments(self):
        names = self.rng.sample(list(self.columns), self.rng.randint(1, 4))
        return ", ".join([self.next_turn(), *(f"{self.database.quote(name)} = {self.value(name)}" for name in names)])

    def some_rows(self):
        return self.rng.choice([f"id = {self.rng.randrange(KEYS)}"] * 4 + [f"id % 17 = {self.rng.randrange(17)}"])

    def upsert(self, table):
        names = ", ".join(map(self.database.quote, self.columns))
        row = f"{self.rng.randrange(KEYS)}, '{self.rng.choice(['eu', 'EU'])}', '{table}', {', '.join(map(self.value, self.columns))}"
        return f"INSERT INTO {table} (id, region, home, {names}) VALUES ({row}) {self.database.on_conflict(self.key)} {self.assignments()};"

    def update(self, table):
        return f"UPDATE {table} SET {self.assignments()} WHERE {self.some_rows()};"

    def delete(self, table):
        return f"DELETE FROM {table} WHERE {self.some_rows()};"

    def move(self, table):
        old, new = self.rng.sample(range(KEYS), 2)
        return f"UPDATE {table} SET id = {new} WHERE id = {old} AND NOT EXISTS (SELECT 1 FROM (SELECT id FROM {table} WHERE id = {new} LIMIT 1) taken);"

    def transaction(self, _):
        steps = self.draw({self.upsert: 20, self.update: 20, self.delete: 10, self.move: 5, self.truncate: 1}, self.rng.randint(2, 6))
        return "\n".join(["BEGIN;", *(step(self.rng.choice(self.tables)) for step in steps), self.rng.choice(["COMMIT;"] * 4 + ["ROLLBACK;"])])

    def load(self, table):
        """Its rows share a position in the log."""
        first, self.last_id = self.last_id + 1, self.last_id + self.rng.randint(2, 40)
        return self.database.load(table, ["id", "region", "home"], [(id, "us", table) for id in range(first, self.last_id + 1)])

    def truncate(self, table):
        return self.database.truncate(self.rng.choice([table, *self.partitions * 2]), self.rng)

    def alter(self, _):
        """Only a change of a row tells Debezium of new columns, so one follows. Shards get a migration in turn, and are written meanwhile."""
        weights = {self.widen_scale: 1, self.key_default: 1, self.add: 2, self.widen_key: not self.partitions, self.reorder: self.database.restates_columns}
        [make] = self.draw({**weights, self.drop: 2 * (len(self.columns) > 5), self.add_again: 3 * bool(self.dropped), self.rename: 0.5})
        change, script = make(), []
        for table in self.tables:
            script.append(f"ALTER TABLE {table} {change};")
            # The log has no change of the old rows, so the guide advises this update.
            if change.startswith("ADD") and "DEFAULT" in change:
                script.append(f"UPDATE {table} SET {self.next_turn()};")
            script += map(self.touch, self.tables)
        return "\n".join(script)

    def touch(self, table):
        return f"INSERT INTO {table} (id, region, home) VALUES ({self.rng.randrange(KEYS)}, 'eu', '{table}') {self.database.on_conflict(self.key)} {self.next_turn()};"

    def widen_key(self):
        self.last_id = max(self.last_id, 2**32)
        if self.database.restates_columns and self.rng.random() < 0.25:
            # Without NOT NULL, Debezium makes the key optional, and Avro gives it other bytes.
            self.excuses.add("the columns or types of the key changed")
            return self.database.retype("id", "bigint")
        return self.database.retype("id", "bigint" + " NOT NULL" * self.database.restates_columns)

    def widen_scale(self):
        self.scale = min(6, self.scale + 1)
        return self.database.retype("price", f"numeric(20, {self.scale})")

    def key_default(self):
        return f"ALTER id SET DEFAULT {self.rng.randrange(9)}"

    def some_column(self):
        return self.rng.choice([name for name in self.columns if name != "price"])

    def add(self):
        with_default = self.rng.random() < 0.4
        like = self.rng.choice([name for name, type in self.types.items() if type.default or not with_default])
        name, type = f"{like}_{self.turn}", self.types[like]
        self.columns[name] = type
        if not with_default:
            return f"ADD {name} {type.sql}"
        self.has_default.add(name)
        return f"ADD {name} {type.sql} {self.rng.choice(['', 'NOT NULL '])}DEFAULT {type.default}"

    def drop(self):
        name = self.some_column()
        self.dropped[name] = self.columns.pop(name)
        self.has_default.discard(name)
        return f"DROP {self.database.quote(name)}"

    def add_again(self):
        name = self.rng.choice(list(self.dropped))
        self.columns[name] = self.dropped.pop(name)
        self.doubtful.add(name)
        return f"ADD {self.database.quote(name)} {self.columns[name].sql}"

    def rename(self):
        old = self.some_column()
        new = f"{old}_{self.turn}"
        self.dropped[old] = self.columns[new] = self.columns.pop(old)
        if old in self.has_default:
            self.has_default ^= {old, new}
        self.doubtful |= {old, new}
        return f"RENAME COLUMN {self.database.quote(old)} TO {new}"

    def reorder(self):
        name = self.some_column()
        default = f" DEFAULT {self.columns[name].default}" if name in self.has_default else ""
        return f"MODIFY {self.database.quote(name)} {self.columns[name].sql}{default} {self.rng.choice(['FIRST', 'AFTER turn', 'AFTER price'])}"

    def insert_stray(self):
        return "".join(f"INSERT INTO {table} (id, region, home) VALUES (-1, 'no', '{table}');" for table in self.tables)

    def delete_stray(self):
        return "".join(f"DELETE FROM {table} WHERE id = -1;" for table in self.tables)

    def rows(self):
        """What a reader must get."""
        fixed = ["id", "region", "home", "turn"]
        values = self.database.as_json([*fixed, *(type.select.format(self.database.quote(name)) for name, type in self.columns.items())])
        lines = self.database.run("".join(f"SELECT {values} FROM {table};" for table in self.tables))
        rows = [dict(zip([*fixed, *self.columns], json.loads(line, parse_float=Decimal), strict=True)) for line in lines]
        for row in rows:
            row.update({name: type.expected(row[name]) for name, type in self.columns.items() if row[name] is not None})
        return rows

    def differences(self, expected, found):
        """Yields the column, if the row is there, and a text. A column may stay under its old name, or until a change shows that it was dropped."""
        key_of = lambda row: tuple(row.get(name) for name in ["home", *self.key])
        left = {key_of(row): row for row in expected}
        for row in found:
            wanted = left.pop(key_of(row), None)
            if wanted is None:
                yield None, f"{key_of(row)} is one row too many"
                continue
            for name in sorted((wanted.keys() | row.keys()) - self.dropped.keys()):
                got, want = (comparable(side.get(name, "no such column")) for side in (row, wanted))
                if got != want:
                    yield name, f"{key_of(row)} has {name} = {got!r:.80}, not {want!r:.80}"
        yield from ((None, f"{key} is missing") for key in left)
