"""Prints the rows of a topic as PyIceberg and DuckDB read them through the catalog, and as a Delta reader does.

read_iceberg.py CATALOG_URI [USER PASSWORD], then one JSON command per line of input: {"topic", "location", "where"?}.
With "namespace" in place of "location", only the catalog is read. If it refuses PyIceberg, the message stands in place of the rows.
"""
import decimal
import glob
import json
import os
import sys
from pathlib import Path

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).parent.parent / "support"))
import duckdb
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import BadRequestError
from read_delta import duckdb_connection

uri, *login = sys.argv[1:]
s3 = {"s3.endpoint": os.environ["AWS_ENDPOINT_URL"], "s3.region": "us-east-1"} if "AWS_ENDPOINT_URL" in os.environ else {}
oauth = {"credential": ":".join(login), "oauth2-server-uri": f"{uri}/v1/oauth/tokens"} if login else {}
catalog = RestCatalog("bayou", uri=uri, **oauth, **s3)
con = duckdb_connection()
site = Path(duckdb.__file__).parent.parent
for name in ("avro", "iceberg"):
    con.execute(f"LOAD '{glob.glob(f'{site}/duckdb_extension_{name}/**/{name}.duckdb_extension', recursive=True)[0]}'")
con.execute("SET autoinstall_known_extensions = false")
access = "CLIENT_ID '{}', CLIENT_SECRET '{}'".format(*login) if login else "AUTHORIZATION_TYPE 'none'"
con.execute(f"ATTACH '' AS bayou (TYPE iceberg, ENDPOINT '{uri}', {access}, ACCESS_DELEGATION_MODE 'none')")


def text(value):
    return value.hex() if isinstance(value, bytes) else str(value) if isinstance(value, decimal.Decimal) else value.timestamp()


def rows(batches):
    # PyIceberg shows null headers as an empty list.
    found = [{**row, "headers": row["headers"] or []} if "headers" in row else row for batch in batches for row in batch.to_pylist()]
    return sorted(json.dumps(row, default=text, sort_keys=True) for row in found)


for line in sys.stdin:
    command = json.loads(line)
    topic, where = command["topic"], command.get("where", "true")
    namespace = command.get("namespace", "topics")
    query = lambda table: rows(con.execute(f"SELECT * FROM {table} WHERE {where}").to_arrow_reader())
    answer = {"DuckDB": query(f'bayou.{namespace}."{topic}"')}
    try:
        answer["PyIceberg"] = rows(catalog.load_table((namespace, topic)).scan(where).to_arrow_batch_reader())
    except BadRequestError as refusal:
        answer["PyIceberg"] = str(refusal)
    if "location" in command:
        answer["Delta"] = query(f"delta_scan('{command['location']}')")
    print(json.dumps(answer), flush=True)
