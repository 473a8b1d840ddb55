"""Serves test/readers/messages.slow.ts: for each line with a table and columns, prints the rows that each reader gets, by their id."""
import datetime
import decimal
import json
import os
import sys

import polars
import pyarrow
from deltalake import DeltaTable
from pyiceberg.catalog.rest import RestCatalog

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "support"))
from read_delta import duckdb_connection, scan


def text(value):
    if isinstance(value, decimal.Decimal):
        return format(value, "f")
    if isinstance(value, bytes):
        return value.hex()
    return value.isoformat() if value.tzinfo is None else value.astimezone(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


connection = duckdb_connection()
connection.execute(f"SET TimeZone='{os.environ['TZ']}'")
for line in sys.stdin:
    command = json.loads(line)
    path = command["table"]
    tables = {
        "delta-rs": pyarrow.table(DeltaTable(path).scan()),
        "DuckDB": connection.execute(f"FROM {scan(path, None)}").to_arrow_table(),
        "Polars": polars.read_delta(path).to_arrow(),
        "PyIceberg": RestCatalog("bayou", uri=f"{command['catalog']}/iceberg").load_table(("topics", command["topic"])).scan().to_arrow(),
    }
    rows = {name: sorted(table.select(command["columns"]).to_pylist(), key=lambda row: row["id"]) for name, table in tables.items()}
    print(json.dumps({"ok": rows}, default=text), flush=True)
