"""compacting_sink.py ADDRESS TOPIC RECORDS SIZE ROUND_RECORDS TABLE: a sink of kcat and delta-rs that keeps its table in shape.

It appends 64 MiB at a time, and only the values, which all have SIZE bytes. After each ROUND_RECORDS, a second thread compacts the files of that
round, and deletes the round before it. Prints `ready`, and at its end the time in ms since 1970.
"""
import fcntl
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pyarrow as pa
from deltalake import DeltaTable, write_deltalake

sys.path.insert(0, str(Path(__file__).parents[2] / "test" / "support"))
from read_delta import options_for

address, topic, *numbers, url = sys.argv[1:]
records, size, round_records = map(int, numbers)
schema = pa.schema([("round", pa.int64()), ("value", pa.binary())])
table = DeltaTable.create(url, schema, partition_by=["round"], storage_options=options_for(url))


def compact(number):
    own = DeltaTable(url, storage_options=options_for(url))
    own.optimize.compact([("round", "=", str(number))], target_size=160 << 20)
    own.delete(f"round < {number}")


command = ["kcat", "-C", "-q", "-b", address, "-t", topic, "-o", "beginning", "-c", str(records), "-f", "%s", "-X", "queued.max.messages.kbytes=1000000", "-X", "queued.min.messages=1000000"]
with subprocess.Popen(command, stdout=subprocess.PIPE) as kcat, ThreadPoolExecutor(1) as upkeep:
    fcntl.fcntl(kcat.stdout, fcntl.F_SETPIPE_SZ, 1 << 20)
    print("ready", flush=True)
    done, jobs = 0, []
    while done < records:
        count = min((64 << 20) // size, records - done, round_records - done % round_records)
        values = pa.Array.from_buffers(pa.binary(size), count, [None, pa.py_buffer(kcat.stdout.read(count * size))]).cast(pa.binary())
        write_deltalake(table, pa.table([pa.repeat(done // round_records, count), values], schema=schema), mode="append")
        done += count
        if done % round_records == 0:
            jobs.append(upkeep.submit(compact, done // round_records - 1))
    for job in jobs:
        job.result()
    print(time.time() * 1000, flush=True)
