"""query_sum.py TABLE SQL: times a query of `orders` in DuckDB alone, with one thread and no cache. Prints JSON."""
import json
import sys
import time
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).parents[2] / "test" / "support"))
from read_delta import delta_table, duckdb_connection

files = delta_table(sys.argv[1]).file_uris()
duckdb = duckdb_connection()
duckdb.execute("SET threads = 1; SET enable_external_file_cache = false")
times = []
for _ in range(7):
    started = time.perf_counter()
    rows = duckdb.execute(sys.argv[2].replace("orders", "read_parquet(?)"), [files]).fetchall()
    times.append(time.perf_counter() - started)
(table_bytes,) = duckdb.execute("SELECT sum(total_compressed_size) FROM parquet_metadata(?)", [files]).fetchone()
print(json.dumps({"ms": median(times) * 1000, "rows": rows, "tableBytes": table_bytes, "files": len(files)}))
