"""The rows of the current state of a topic, as each reader gets them."""
import functools
import re
import sys
from datetime import date, datetime, timezone
from decimal import Decimal
from typing import NamedTuple

import polars
from deltalake import DeltaTable
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import BadRequestError

from servers import ROOT, http
from values import as_float

sys.path.append(str(ROOT / "examples"))
from duckdb_delta import connect

duckdb = functools.cache(connect)
ROUNDED = re.compile(r'amount\w* of \S+ has a value that its column would round.*')


class Found(NamedTuple):
    rows: list
    warnings: list


def path_of(broker, topic):
    return f"{broker.store}/current/{topic}"


def sql(broker, topic):
    status, answer = http("POST", f"{broker.url}/api/v1/sql", {"sql": f"SELECT * FROM current.{topic}", "limit": 10_000, "allowIncomplete": True})
    if status != 200 or answer["truncated"]:
        raise RuntimeError(answer)
    rows = [{column["name"]: typed(column["type"], value) for column, value in zip(answer["columns"], row)} for row in answer["rows"]]
    # A NUMERIC without a scale gets up to 20 places, and is compared with 18.
    return Found(rows, [warning for warning in answer["warnings"] if not ROUNDED.fullmatch(warning) and "bayou table accept" not in warning])


def typed(type, value):
    """From the JSON of docs/SQL.md."""
    if value is None or type in ("VARCHAR", "BOOLEAN"):
        return value
    if type.endswith("[]"):
        return [typed(type[:-2], item) for item in value]
    if type == "BLOB":
        return re.sub(rb"\\x([0-9A-F]{2})", lambda found: bytes.fromhex(found[1].decode()), value.encode())
    parsers = {"BIGINT": int, "FLOAT": as_float, "DOUBLE": float, "DECIMAL": Decimal, "DATE": date.fromisoformat, "TIMESTAMP": datetime.fromisoformat}
    return in_utc(parsers[re.match(r"\w+", type)[0]](value))


def in_utc(value):
    """Readers show a local time without a zone, and the model has it in UTC."""
    if isinstance(value, datetime):
        return value.replace(tzinfo=value.tzinfo or timezone.utc)
    if isinstance(value, dict):
        return {name: in_utc(inner) for name, inner in value.items()}
    return [in_utc(item) for item in value] if isinstance(value, list) else value


def flaws_in(properties):
    return properties.get("bayou.current.flaws", "").splitlines()


def delta_rs(broker, topic):
    table = DeltaTable(path_of(broker, topic))
    return Found(in_utc(table.to_pyarrow_table().to_pylist()), flaws_in(table.metadata().configuration))


def pyiceberg(broker, topic):
    """The catalog refuses a table with flaws, which is then judged by its path."""
    try:
        table = RestCatalog("bayou", uri=f"{broker.url}/iceberg").load_table(("current", topic))
    except BadRequestError as error:
        assert "differs from its source" in str(error), error
        return delta_rs(broker, topic)
    assert not flaws_in(table.properties), table.properties
    return Found(in_utc(table.scan().to_arrow().to_pylist()), [])


def without_properties(read):
    """For a reader that does not show the properties of a table."""
    return lambda broker, topic: Found(in_utc(read(broker, path_of(broker, topic)).to_pylist()), flaws_in(DeltaTable(path_of(broker, topic)).metadata().configuration))


# SQL sees every change that the topic has. The others see a change once it is merged into the table.
READERS = {
    "SQL": sql,
    "delta-rs": delta_rs,
    "DuckDB": without_properties(lambda broker, path: duckdb(broker.store).sql(f"FROM delta_scan('{path}')").to_arrow_table()),
    "Polars": without_properties(lambda _, path: polars.read_delta(path).to_arrow()),
    "PyIceberg": pyiceberg,
}
