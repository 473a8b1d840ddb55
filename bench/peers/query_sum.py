"""query_sum.py TABLE: times a sum by country in DuckDB alone over the data files of a table, with one thread and no cache. Prints JSON."""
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
    rows = duckdb.execute("SELECT country, sum(amount) FROM read_parquet(?) GROUP BY 1 ORDER BY 1", [files]).fetchall()
    times.append(time.perf_counter() - started)
print(json.dumps({"ms": median(times) * 1000, "rows": rows}))
