"""Reads Delta tables with three readers and prints their rows as JSON. Then several writers rewrite each table into `<table>/rewritten`."""
import decimal
import json
import os
import shutil
import sys

import duckdb
import polars
import pyarrow.parquet as pq
from deltalake import DeltaTable, write_deltalake
from deltalake.exceptions import DeltaError

OWN = {'partition', 'offset', 'timestamp', 'timestampType', 'key', 'value', 'valueBytes', 'headers', 'valueTemplate'}


def plain(value):
    """Maps become lists of pairs; Polars has them as lists of structs."""
    if isinstance(value, decimal.Decimal):
        return format(value, 'f')
    if isinstance(value, (list, tuple)):
        return [plain(one) for one in value]
    if isinstance(value, dict):
        return plain(list(value.values())) if list(value) == ['key', 'value'] else {name: plain(one) for name, one in value.items()}
    return value


def rows(found):
    return [{name: plain(value) for name, value in row.items() if name not in OWN} for row in sorted(found, key=lambda row: row['offset'])]


def read(location):
    table = DeltaTable(location)
    arrow = table.to_pyarrow_table()
    files = connection.execute('SELECT * FROM read_parquet(?, union_by_name = true)', [table.file_uris()]).to_arrow_table()
    found = {'pyarrow': arrow, 'DuckDB': files, 'Polars': polars.read_delta(location).to_arrow()}
    rewrite(location, arrow)
    return {name: rows(one.drop_columns(['timestamp']).to_pylist()) for name, one in found.items()}


def rewrite(location, arrow):
    folder = f'{location}/rewritten'
    os.mkdir(folder)
    pq.write_table(arrow, f'{folder}/pyarrow', use_compliant_nested_type=False, row_group_size=3)
    pq.write_table(arrow, f'{folder}/integers', store_decimal_as_integer=True, use_dictionary=False, data_page_version='2.0')
    pq.write_table(arrow, f'{folder}/brotli', compression='brotli', use_dictionary=False)
    connection.from_arrow(arrow).write_parquet(f'{folder}/DuckDB')
    shutil.copytree(location, f'{location}-updated')
    table = DeltaTable(f'{location}-updated')
    try:
        table.update({'"timestampType"': '0'})
    except DeltaError as error:
        # DataFusion cannot add a field to the structs of a map.
        assert "from 'Map(" in str(error) or 'from type Map(' in str(error), error
        write_deltalake(table, arrow, mode='overwrite')
    table.optimize.compact()
    table.create_checkpoint()
    [file] = table.file_uris()
    shutil.copy(file, f'{folder}/delta-rs')


connection = duckdb.connect(config={'autoinstall_known_extensions': False})
json.dump([read(location) for location in sys.argv[1:]], sys.stdout)
