"""duckdb_sql.py SQL: prints the rows of the last statement. The extensions come from their Python packages."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[2] / "support"))
from read_delta import duckdb_connection

print(duckdb_connection("avro", "iceberg").execute(sys.argv[1]).to_arrow_table().to_pylist())
