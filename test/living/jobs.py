"""Jobs of delta-rs, DuckDB, Polars and PyIceberg. Answers each line of JSON with {"ok": rows of strings} or {"error"}: see programs.ts."""
import json
import os
import random
import sys
from pathlib import Path
from urllib.parse import unquote

import polars
import pyarrow as pa
import pyarrow.parquet as pq
from deltalake import DeltaTable, Field, write_deltalake
from pyiceberg.catalog.rest import RestCatalog

sys.path.insert(0, str(Path(__file__).parent.parent / "support"))
import read_delta


def rows_of(table, job):
    kind = pa.binary() if table["isBinary"] else pa.string()
    columns = {table[name]: pa.array([row[name] for row in job["rows"]]).cast(kind) for name in ("id", "note")}
    more = {name: pa.array(values, pa.int32() if name == "partition" else pa.int64()) for name, values in job.get("more", {}).items()}
    return pa.table(columns | more)


def wait_if(hold):
    """The job has read the table, and goes on when a line comes."""
    if hold:
        print(json.dumps({"isHeld": True}), flush=True)
        sys.stdin.readline()


def held_batches(rows):
    yield from rows.to_batches()
    wait_if(True)


def with_delta_rs(table, job, where, note, hold):
    name, path = job["name"], table["path"]
    if name in ("append", "overwrite"):
        rows = rows_of(table, job)
        source = pa.RecordBatchReader.from_batches(rows.schema, held_batches(rows)) if hold else rows
        return write_deltalake(path, source, mode=name, schema_mode="merge")
    target = DeltaTable(path)
    wait_if(hold)
    if name == "OPTIMIZE":
        return target.optimize.compact()
    if name == "Z-ORDER":
        return target.optimize.z_order([table["id"]])
    if name == "DELETE":
        return target.delete(where)
    if name == "UPDATE":
        return target.update({table["note"]: note}, predicate=where)
    if name == "MERGE":
        columns = {table[column]: f"s.{table[column]}" for column in ("id", "note")}
        merge = target.merge(rows_of(table, job), f"t.{table['id']} = s.{table['id']}", source_alias="s", target_alias="t")
        return merge.when_matched_update(columns).when_not_matched_insert(columns).execute()
    if name == "RESTORE":
        return target.restore(job["version"])
    if name == "VACUUM":
        return target.vacuum(retention_hours=0, dry_run=False, enforce_retention_duration=False)
    if name == "ADD COLUMN":
        return target.alter.add_columns(Field(job["column"], "long"))
    raise ValueError(f"unknown job {name}")


def with_duckdb(table, job, hold):
    insert_with_duckdb(table, rows_of(table, job), hold)


def insert_with_duckdb(table, rows, hold=False):
    database = read_delta.duckdb_connection()
    connection = database.cursor()
    # DuckDB 1.5 fails with an internal error unless the rows have all columns.
    nothing = pa.schema(DeltaTable(table["path"]).schema().to_arrow()).empty_table()
    connection.register("incoming", pa.concat_tables([nothing, rows], promote_options="default"))
    connection.execute(f"ATTACH '{table['path']}' AS target (TYPE delta)")
    try:
        connection.execute("BEGIN; INSERT INTO target BY NAME SELECT * FROM incoming")
        wait_if(hold)
        connection.execute("COMMIT")
    finally:
        connection.close()
        database.execute("DETACH target")


def append_many(table, writer, count):
    schema = pa.schema([("key", pa.binary()), ("value", pa.binary())])
    parts = (range(start, min(count, start + 10_000)) for start in range(0, count, 10_000))
    batches = (pa.record_batch([[b"%d" % n for n in part], [random.randbytes(1000) for _ in part]], schema=schema) for part in parts)
    if writer == "DuckDB":
        return insert_with_duckdb(table, pa.Table.from_batches(batches, schema))
    write_deltalake(table["path"], pa.RecordBatchReader.from_batches(schema, batches), mode="append", schema_mode="merge")


def by_pathways_rule(table, version, skip_changes):
    """Pathway skips a commit without any change of data, and takes all files of the others for changed, whatever each action says."""
    folder = Path(table["path"])
    while (commit := folder / "_delta_log" / f"{version:020}.json").exists():
        version += 1
        actions = [json.loads(line) for line in commit.read_text().splitlines()]
        adds, removes = ([action[kind] for action in actions if kind in action] for kind in ("add", "remove"))
        if not any(file["dataChange"] for file in adds + removes) or (skip_changes and any(file["dataChange"] for file in removes)):
            continue
        for add in adds:
            yield from ([row[table["id"]]] for row in pq.read_table(folder / unquote(add["path"])).to_pylist())


def through_catalog(table, reader, http, topic, snapshotId):
    columns = (table["id"], table["note"], "partition", "offset")
    if reader == "PyIceberg":
        s3 = {"s3.endpoint": os.environ["AWS_ENDPOINT_URL"], "s3.region": os.environ["AWS_REGION"]} if "AWS_ENDPOINT_URL" in os.environ else {}
        scan = RestCatalog("bayou", uri=f"{http}/iceberg", **s3).load_table(("topics", topic)).scan(selected_fields=columns, snapshot_id=snapshotId)
        return [[row[name] for name in columns] for batch in scan.to_arrow_batch_reader() for row in batch.to_pylist()]
    database = read_delta.duckdb_connection("avro", "iceberg")
    database.execute(f"ATTACH '' AS bayou (TYPE iceberg, ENDPOINT '{http}/iceberg', AUTHORIZATION_TYPE 'none', ACCESS_DELEGATION_MODE 'none')")
    try:
        names = ", ".join(f'"{name}"' for name in columns)
        return database.execute(f'SELECT {names} FROM bayou.topics."{topic}" AT (VERSION => {snapshotId})').fetchall()
    finally:
        database.execute("DETACH bayou")


def text_of(cell):
    """As Spark prints it."""
    return cell.decode() if isinstance(cell, bytes) else "null" if cell is None else str(cell)


def run(op, table, **command):
    path = table["path"]
    if op == "iceberg":
        return through_catalog(table, **command)
    if op == "pathway":
        return by_pathways_rule(table, command["version"], command["skipChanges"])
    if op == "read" and command["engine"] == "polars":
        return polars.read_delta(path, version=command["version"]).select(table["id"], table["note"], "partition", "offset").rows()
    if op == "read":
        sql = f'''SELECT "{table['id']}", "{table['note']}", "partition", "offset" FROM {{}}'''
        return read_delta.query(command["engine"], path, command["version"], sql)[0]
    if op == "inserted":
        changes = pa.table(DeltaTable(path).load_cdf(starting_version=command["version"]).read_all()).to_pylist()
        return [[row[table["id"]]] for row in changes if row["_change_type"] == "insert"]
    if op == "properties":
        DeltaTable(path).alter.set_table_properties(command["properties"])
    else:
        {"delta-rs": with_delta_rs, "duckdb": with_duckdb, "many": append_many}[op](table, **command)
    return []


for line in sys.stdin:
    try:
        answer = {"ok": [[text_of(cell) for cell in row] for row in run(**json.loads(line))]}
    except Exception as error:
        answer = {"error": f"{type(error).__name__}: {error}"}
    print(json.dumps(answer), flush=True)
