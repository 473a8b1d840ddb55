"""Waits until the current state of each topic equals the table in its database, in SQL and as a Delta table. Takes the variables of README.md.

  compare.py STORE     STORE as in `bayou serve --store`
"""
import csv
import json
import os
import subprocess
import sys
import time
import urllib.error
import urllib.request
from datetime import datetime, timezone
from decimal import Decimal

from deltalake import DeltaTable
from deltalake.exceptions import TableNotFoundError

sys.path.append(os.path.join(os.path.dirname(__file__), ".."))
from duckdb_delta import connect

# The servers run in UTC. A column without a zone is read as a local time.
TYPES = {"id": int, "total": Decimal, "created_at": lambda time: datetime.fromisoformat(str(time)).replace(tzinfo=timezone.utc)}
PSQL = ["psql", "-X", "--csv", "-c", "SELECT * FROM orders ORDER BY id"], ","


def mysql(port):
    return ["mysql", "--no-defaults", "-h", "127.0.0.1", "-P", os.environ[port], "-u", "root", "-e", "SELECT * FROM shop.orders ORDER BY id"], "\t"


# The command that prints the table of a topic, and the separator of its values.
SOURCES = {"shop.public.orders": PSQL, "avro.public.orders": PSQL, "mysql.shop.orders": mysql("MYSQL_PORT"), "mariadb.shop.orders": mysql("MARIADB_PORT")}


def typed(names, rows):
    return [{name: None if value in (None, "", "NULL") else TYPES.get(name, str)(value) for name, value in zip(names, row)} for row in rows]


def current(topic):
    query = json.dumps({"sql": f"SELECT * FROM current.{topic} ORDER BY id"}).encode()
    request = urllib.request.Request(f"{os.environ['BAYOU_URL']}/api/v1/sql", query, {"content-type": "application/json"})
    try:
        answer = json.load(urllib.request.urlopen(request))
    except urllib.error.HTTPError as error:
        # The topic appears with its first change.
        return error.read().decode()
    return answer["warnings"] or typed([column["name"] for column in answer["columns"]], answer["rows"])


def in_delta_table(topic):
    try:
        table = DeltaTable(f"{store}/current/{topic}", storage_options={"AWS_ALLOW_HTTP": "true"}).to_pyarrow_table().sort_by("id")
        return typed(table.column_names, (row.values() for row in table.to_pylist()))
    except TableNotFoundError as error:
        return error


store = sys.argv[1]
for topic, (command, separator) in SOURCES.items():
    names, *rows = csv.reader(subprocess.check_output(command, text=True).splitlines(), delimiter=separator)
    deadline = time.monotonic() + 120
    for read in (current, in_delta_table):
        while (found := read(topic)) != typed(names, rows):
            if time.monotonic() > deadline:
                sys.exit(f"{topic} differs from the database: {found}")
            time.sleep(1)
    # The topic is a Delta table with all changes.
    changes, as_bytes = connect(store).sql(f"SELECT count(op), count(valueBytes) FROM delta_scan('{store}/topics/{topic}')").fetchone()
    assert changes > 0 and as_bytes == 0, "envelopes are stored as bytes"
    print(f"current.{topic} has the {len(rows)} rows of the database, also for delta-rs; DuckDB reads {changes} changes from the topic's table")
