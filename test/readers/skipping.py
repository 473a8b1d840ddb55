"""Filters a table in each reader, which skips by statistics, and compares with the same filter on rows in memory.

skipping.py TABLE ICEBERG_METADATA SEED FILTERS. Prints a JSON object: the differences, the files that are left by a filter on `id`,
and the number of values in each column.
"""
import glob
import json
import math
import operator
import os
import random
import sys
from pathlib import Path

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).parent.parent / "support"))
import duckdb
import polars as pl
import pyarrow as pa
import pyarrow.compute as pc
from deltalake import DeltaTable, QueryBuilder
from pyiceberg import expressions as ice
from pyiceberg.table import StaticTable
from read_delta import duckdb_connection

location, metadata, seed, count = sys.argv[1:]
rng = random.Random(seed)
con = duckdb_connection()
site = Path(duckdb.__file__).parent.parent
for name in ("avro", "iceberg"):
    con.execute(f"LOAD '{glob.glob(f'{site}/duckdb_extension_{name}/**/{name}.duckdb_extension', recursive=True)[0]}'")
delta, iceberg = DeltaTable(location), StaticTable.from_metadata(metadata)
dataset, fusion = delta.to_pyarrow_dataset(), QueryBuilder().register("t", delta)
whole = con.execute(f"FROM read_parquet({delta.file_uris()}, union_by_name = true)").to_arrow_table()
rows, frame = whole.to_pylist(), pl.from_arrow(whole)
con.register("whole", whole)
con.execute("CREATE TABLE plain AS FROM whole")
OPERATORS = {
    "=": (operator.eq, ice.EqualTo),
    "<": (operator.lt, ice.LessThan),
    "<=": (operator.le, ice.LessThanOrEqual),
    ">": (operator.gt, ice.GreaterThan),
    ">=": (operator.ge, ice.GreaterThanOrEqual),
    "!=": (operator.ne, ice.NotEqualTo),
    "IS NULL": (lambda column, _: column.is_null(), lambda name, _: ice.IsNull(name)),
    "IS NOT NULL": (lambda column, _: ~column.is_null(), lambda name, _: ice.NotNull(name)),
}


def leaves(fields, parents=()):
    for field in fields:
        if pa.types.is_struct(field.type):
            yield from leaves(field.type, (*parents, field.name))
        elif not pa.types.is_nested(field.type):
            yield (*parents, field.name), field.type


def value_at(row, path):
    return row if row is None or not path else value_at(row[path[0]], path[1:])


def answers(path, kind, op, value):
    """By reader: functions for the offsets with skipping and without."""
    apply, of_iceberg = OPERATORS[op]
    quoted, is_unary = ".".join(f'"{name}"' for name in path), op.startswith("IS")
    arrow = apply(pc.field(*path), pa.scalar(value, kind))
    column = pl.col(path[0]) if len(path) == 1 else pl.col(path[0]).struct.field(path[1])
    polars = apply(column, pl.lit(value, pl.from_arrow(pa.array([], kind)).dtype))
    text = (f"{value:f}" if pa.types.is_decimal(kind) else str(value)).replace("'", "''")
    sql_type = con.execute(f"SELECT typeof({quoted}) FROM plain LIMIT 1").fetchone()[0]
    where = f"{quoted} {op}" + ("" if is_unary else f" CAST('{text}' AS {sql_type})")
    duck = lambda table: lambda: con.execute(f'SELECT "offset" FROM {table} WHERE {where}').to_arrow_table()
    # DataFusion does not move a filter below a limit.
    datafusion = lambda table: lambda: pa.table(fusion.execute(f'SELECT "offset" FROM {table} WHERE {where}').read_all())
    in_memory = lambda: whole.filter(arrow)
    yield "delta-rs with Arrow", lambda: dataset.to_table(["offset"], arrow), in_memory
    yield "delta-rs with DataFusion", datafusion("t"), datafusion("(SELECT * FROM t LIMIT 1000000)")
    yield "DuckDB", duck(f"delta_scan('{location}')"), duck("plain")
    yield "DuckDB with Iceberg", duck(f"iceberg_scan('{metadata}')"), duck("plain")
    yield "Polars", lambda: pl.scan_delta(delta).filter(polars).select("offset").collect().to_arrow(), lambda: frame.filter(polars).to_arrow()
    yield "PyIceberg", lambda: iceberg.scan(of_iceberg(".".join(path), value), ("offset",)).to_arrow(), in_memory


differences = []
columns = [(path, kind) for path, kind in leaves(whole.schema) if path[0] not in ("partition", "timestampType", "key", "value", "valueBytes")]
for n in range(int(count)):
    path, kind = columns[n % len(columns)]
    # PyIceberg takes an infinite FLOAT in a filter for a number that no row has.
    values = [value for row in rows if (value := value_at(row, path)) is not None and not (isinstance(value, float) and not math.isfinite(value))]
    op, value = rng.choice(list(OPERATORS)), rng.choice(values)
    for reader, *functions in answers(path, kind, op, value):
        try:
            found, expected = (sorted(function()["offset"].to_pylist()) for function in functions)
        except Exception as error:
            found, expected = repr(error)[:300], None
        if found != expected:
            differences.append(f"{reader}: {path} {op} {value!r}: {found} instead of {expected}")
files = {"delta-rs": len(list(dataset.get_fragments(pc.field("id") == 0))), "PyIceberg": len(list(iceberg.scan("id = 0").plan_files()))}
counts = {".".join(path): sum(value_at(row, path) is not None for row in rows) for path, _ in columns}
print(json.dumps({"differences": differences, "files": files, "counts": counts}), flush=True)
# Threads of Arrow can abort the interpreter while it ends.
os._exit(0)
