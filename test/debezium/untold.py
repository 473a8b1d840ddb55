"""What the messages of Debezium cannot tell, with its defaults, as JSON and as Avro: SQL must refuse, the doctor must say it, and the cure must work."""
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
CREATE TABLE people (id integer PRIMARY KEY, secret text, n integer);
CREATE TABLE events (n integer);
CREATE TABLE json_signals (id text PRIMARY KEY, type text NOT NULL, data text);
CREATE TABLE avro_signals (LIKE json_signals INCLUDING ALL);
-- In Avro these keys have eight bytes, like a number.
INSERT INTO docs SELECT 10000 + n, 'doc ' || n, repeat(md5(n::text), 100) FROM generate_series(1, 8) n;
INSERT INTO stock SELECT n, n FROM generate_series(1, 8) n;
INSERT INTO moved SELECT n, 100 + n FROM generate_series(1, 8) n;
INSERT INTO people SELECT n, 'secret', n FROM generate_series(1, 8) n;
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

    def refusal_of(topic):
        status, answer = http("POST", f"{broker.url}/api/v1/sql", {"sql": f"SELECT * FROM current.{topic}"})
        assert status == 422 or (status == 200 and not answer["warnings"]), answer
        return answer.get("error", "")

    def findings_of(topic):
        findings = http("GET", f"{broker.url}/api/v1/doctor")[1]["findings"]
        return " ".join(f"{one['message']} {one['advice']}" for one in findings if (one["id"], one["subject"]) == ("debezium.rows", f"topic {topic}"))

    def expect_equal(table):
        expected = [json.loads(line) for line in postgres.run(f"SELECT to_json(t) FROM {table} t ORDER BY id;")]
        for topic in (f"{name}.public.{table}" for name in connectors):
            until(f"the end of the flaws of {topic}", lambda: refusal_of(topic) + findings_of(topic) == "", pause=1)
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
            assert re.search(pattern, refusal := refusal_of(topic)), f"{topic} has the refusal {refusal!r}"
            until(f"the finding of {topic}", lambda: re.search(pattern, findings_of(topic)), pause=1)
            passed.append(topic)
    # The cure of docs/CDC.md.
    execute("".join(f"""INSERT INTO {name}_signals VALUES ('1', 'execute-snapshot', '{{"data-collections": ["public.docs"]}}');""" for name in connectors))
    expect_equal("docs")
    # A user may know better.
    for name in connectors:
        assert "TRUNCATE" in http("POST", f"{broker.url}/api/v1/topics/{name}.public.stock/table/accept", {})[1]["accepted"][0]
        assert refusal_of(f"{name}.public.stock") == ""

    execute("ALTER TABLE people DROP secret; UPDATE people SET n = 0 WHERE id = 1;")
    expect_equal("people")
    assert all(list(sql(broker, f"{name}.public.people").rows[0]) == ["id", "n"] for name in connectors)

    # An erasure makes the table forget the delete, and then only the insert is sent again.
    topic = f"{broker.url}/api/v1/topics/json.public.people"
    execute("INSERT INTO people VALUES (9, 9); SELECT pg_sleep(1.1);")
    [insert] = (one for one in http("GET", f"{topic}/records?from=earliest")[1]["records"] if one["key"].endswith('{"id":9}}'))
    execute("DELETE FROM people WHERE id IN (8, 9);")
    erasure = http("POST", f"{topic}/erasures", {"keys": ['{"id":8}']})[1]["id"]
    until("the erasure", lambda: http("GET", f"{topic}/erasures/{erasure}")[1]["step"] != "rows")
    assert http("POST", f"{topic}/records", {"records": [{name: insert[name] for name in ("key", "value", "partition")}]})[0] == 200
    expect_equal("people")
    return len(passed), 0
