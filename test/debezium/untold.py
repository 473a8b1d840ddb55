"""What the messages of Debezium cannot tell, with its defaults, as JSON and as Avro: SQL and the doctor must say it, and the cure must work."""
import json
import re

from databases.postgres import Postgres
from readers import sql
from servers import TOPIC_DEFAULTS, Broker, Connect, http, until

CREATE = """
CREATE TABLE docs (id integer PRIMARY KEY, name text, body text);
ALTER TABLE docs ALTER body SET STORAGE EXTERNAL;
CREATE TABLE stock (id integer PRIMARY KEY, n integer);
CREATE TABLE moved (id integer PRIMARY KEY, number integer NOT NULL);
CREATE TABLE events (n integer);
CREATE TABLE json_signals (id text PRIMARY KEY, type text NOT NULL, data text);
CREATE TABLE avro_signals (LIKE json_signals INCLUDING ALL);
-- In Avro these keys have eight bytes, like a number.
INSERT INTO docs SELECT 10000 + n, 'doc ' || n, repeat(md5(n::text), 100) FROM generate_series(1, 8) n;
INSERT INTO stock SELECT n, n FROM generate_series(1, 8) n;
INSERT INTO moved SELECT n, 100 + n FROM generate_series(1, 8) n;
"""


def run(folder, options):
    """Returns the numbers of the checks that passed and failed."""
    broker, postgres = Broker(folder, str(folder / "store"), "--topic-defaults", TOPIC_DEFAULTS, "--sql-timeout-ms", "110000"), Postgres(folder)
    connect = Connect(folder, broker.ready(), postgres.set_up(), "offset.flush.interval.ms=1000")
    postgres.run(CREATE)
    assert http("PUT", f"{broker.url}/config", {"compatibility": "NONE"})[0] == 200
    connectors = {"json": {}, "avro": connect.avro()}
    for name, settings in connectors.items():
        connect.ready().add(name, {"signal.data.collection": f"public.{name}_signals", **settings})
    connect.catch_up(connectors)
    passed = []

    def warnings_of(topic):
        status, answer = http("POST", f"{broker.url}/api/v1/sql", {"sql": f"SELECT count(*) FROM current.{topic}"})
        assert status == 200, answer
        return " ".join(answer["warnings"])

    def findings_of(topic):
        findings = http("GET", f"{broker.url}/api/v1/doctor")[1]["findings"]
        return " ".join(f"{one['message']} {one['advice']}" for one in findings if (one["id"], one["subject"]) == ("debezium.rows", f"topic {topic}"))

    def expect_equal(table):
        expected = [json.loads(line) for line in postgres.run(f"SELECT to_json(t) FROM {table} t ORDER BY id;")]
        for topic in (f"{name}.public.{table}" for name in connectors):
            until(f"the end of the warnings of {topic}", lambda: warnings_of(topic) + findings_of(topic) == "", pause=1)
            found = sorted(sql(broker, topic).rows, key=lambda row: row["id"])
            assert [{name: row[name] for name in expected[0]} for row in found] == expected, f"{topic} has {found!r:.1000}"
            passed.append(topic)

    def execute(script):
        postgres.run(script)
        connect.catch_up(connectors)

    execute("ALTER TABLE docs ALTER id TYPE bigint; UPDATE docs SET name = 'new' WHERE id < 10004; DELETE FROM docs WHERE id = 10008;")
    execute("""
        ALTER TABLE docs RENAME name TO title; ALTER TABLE docs RENAME body TO content; UPDATE docs SET id = id;
        TRUNCATE stock; INSERT INTO stock SELECT n, 0 FROM generate_series(1, 5) n;
        ALTER TABLE moved DROP CONSTRAINT moved_pkey, ADD PRIMARY KEY (number); UPDATE moved SET id = 0 WHERE id = 1;
        INSERT INTO events VALUES (1), (2);""")
    warned = {
        "docs": '"content" took the place of "body".*signal.data.collection',
        "stock": "TRUNCATE.*skipped.operations=none",
        "moved": "the columns or types of the key changed",
        "events": "without a key.*message.key.columns",
    }
    for table, pattern in warned.items():
        for topic in (f"{name}.public.{table}" for name in connectors):
            assert re.search(pattern, warnings := warnings_of(topic)), f"{topic} has the warnings {warnings!r}"
            until(f"the finding of {topic}", lambda: re.search(pattern, findings_of(topic)), pause=1)
            passed.append(topic)
    # The cure of docs/CDC.md.
    execute("".join(f"""INSERT INTO {name}_signals VALUES ('1', 'execute-snapshot', '{{"data-collections": ["public.docs"]}}');""" for name in connectors))
    expect_equal("docs")
    return len(passed), 0
