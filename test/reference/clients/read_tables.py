"""read_tables.py BROKERS STORE: prints the ids of the records in the tables, for `readTables` in deployment.ts."""
import json
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from deltalake import DeltaTable, QueryBuilder
from deltalake.exceptions import TableNotFoundError

WAIT_SECONDS = 90
IDS = """SELECT split_part(CAST("value" AS VARCHAR), ' ', 1) AS id FROM t ORDER BY "partition", "offset" """
brokers, store = sys.argv[1:]
given = json.load(sys.stdin)
expected = defaultdict(set)
for record in given["acknowledged"]:
    expected[record.split("/")[1]].add(record)


def abort(name):
    """An open transaction would keep later records out of the table until its timeout."""
    Producer({"bootstrap.servers": brokers, "transactional.id": name}).init_transactions(WAIT_SECONDS)


def hurry_flushes():
    admin = AdminClient({"bootstrap.servers": brokers})
    soon = [ConfigEntry("bayou.table.flush.interval.ms", "1000", incremental_operation=AlterConfigOpType.SET)]
    for change in admin.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=soon) for topic in expected]).values():
        change.result()


def ids_in(topic):
    try:
        table = DeltaTable(f"{store}/topics/{topic}")
    except TableNotFoundError:
        return []
    return [record for batch in QueryBuilder().register("t", table).execute(IDS) for record in batch["id"].to_pylist()]


with ThreadPoolExecutor(32) as pool:
    list(pool.map(abort, given["transactional"]))
hurry_flushes()
deadline, stored = time.monotonic() + WAIT_SECONDS, []
for topic, wanted in expected.items():
    while not wanted.issubset(found := ids_in(topic)) and time.monotonic() < deadline:
        time.sleep(0.5)
    stored += found
json.dump(stored, sys.stdout)
