"""json_sink.py ADDRESS TOPIC RECORDS TABLE: a sink of kcat, Arrow and delta-rs. Prints `ready`, and after its commit the time in ms since 1970."""
import subprocess
import sys
import time
from pathlib import Path

import pyarrow.json
from deltalake import write_deltalake

sys.path.insert(0, str(Path(__file__).parents[2] / "test" / "support"))
from read_delta import options_for

address, topic, records, table = sys.argv[1:]
with subprocess.Popen(["kcat", "-C", "-q", "-b", address, "-t", topic, "-o", "beginning", "-c", records], stdout=subprocess.PIPE) as kcat:
    print("ready", flush=True)
    write_deltalake(table, pyarrow.json.open_json(kcat.stdout), storage_options=options_for(table))
    print(time.time() * 1000, flush=True)
