"""Runs a file of SQL in DuckDB and prints the rows of its last statement. The extensions come from their Python packages: nothing is downloaded."""
import glob
import os
import sys

import duckdb

# Polars has no type for intervals.
os.environ["POLARS_IMPORT_INTERVAL_AS_STRUCT"] = "1"
sql = open(sys.argv[1]).read()
con = duckdb.connect(config={"extension_directory": "extensions", "custom_extension_repository": os.path.abspath("no-repository")})
for folder in filter(os.path.isdir, sys.path):
    for extension in glob.glob(f"{folder}/duckdb_extension_*/**/*.duckdb_extension", recursive=True):
        con.execute(f"INSTALL '{extension}'")
if "s3://" in sql and "SECRET (" not in sql:
    con.execute(
        "CREATE SECRET (TYPE s3, KEY_ID '{AWS_ACCESS_KEY_ID}', SECRET '{AWS_SECRET_ACCESS_KEY}', ENDPOINT '{0}', URL_STYLE 'path', USE_SSL false)".format(
            os.environ["AWS_ENDPOINT_URL"].removeprefix("http://"), **os.environ
        )
    )
print(con.execute(sql).pl().rows())
