"""Reads the Delta tables that are named on the command line with pyarrow, DuckDB and Polars, and prints their typed columns as JSON."""
import json
import sys

import duckdb
import polars
from deltalake import DeltaTable

OWN = {'partition', 'offset', 'timestamp', 'timestampType', 'key', 'value', 'valueBytes', 'headers', 'valueTemplate'}


def columns(table):
    """Values by the name of their column, in the order of the offsets."""
    order = sorted(range(table.num_rows), key=table['offset'].to_pylist().__getitem__)
    values = {name: table[name].to_pylist() for name in table.column_names if name not in OWN}
    return {name: [column[row] for row in order] for name, column in values.items()}


def read(location):
    table = DeltaTable(location)
    files = connection.execute('SELECT * FROM read_parquet(?, union_by_name = true)', [table.file_uris()])
    return {
        'pyarrow': columns(table.to_pyarrow_table()),
        'DuckDB': columns(files.to_arrow_table()),
        'Polars': columns(polars.read_delta(location).to_arrow()),
    }


connection = duckdb.connect(config={'autoinstall_known_extensions': False})
json.dump([read(location) for location in sys.argv[1:]], sys.stdout)
