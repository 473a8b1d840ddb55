"""interfaces.py NODE KAFKA HTTP PID STORE RECORDS: the measurements of interfaces.ts, on a broker with a directory. Prints JSON."""
import contextlib, http.client, json, os, pty, shlex, subprocess, sys, tempfile, time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import deltalake, duckdb_extension_delta, pyarrow.json

NODE, KAFKA, HTTP, PID, STORE, N = *sys.argv[1:6], int(sys.argv[6])
os.chdir(Path(__file__).parents[2])
ENV = {name: value for name, value in os.environ.items() if not name.startswith("BAYOU_")} | {"KAFKAJS_NO_PARTITIONER_WARNING": "1"}
DUCKDB = f"""import duckdb
db = duckdb.connect(config={{'autoinstall_known_extensions': False}})
db.execute("SET enable_progress_bar = false; SET TimeZone = 'UTC'")
db.load_extension({str(next(Path(duckdb_extension_delta.__file__).parent.glob("extensions/*/delta.duckdb_extension")))!r})
"""
exec(DUCKDB)
scratch = tempfile.TemporaryDirectory()
work, pool, figures = scratch.name, ThreadPoolExecutor(), {}


def until(condition):
    deadline = time.time() + 600
    while not condition():
        assert time.time() < deadline, "timed out"
        time.sleep(0.2)


def broker_cpu(pid=PID):
    """With its children, also those that have ended."""
    try:
        ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + sum(map(broker_cpu, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))
    except (FileNotFoundError, ProcessLookupError):
        return 0


def cpu(action, flushed=None):
    """The CPU seconds of this process, the programs that it runs, and the broker until the table of `flushed` is up to date."""
    for _ in range(50):
        before = broker_cpu()
        time.sleep(0.1)
        if broker_cpu() - before < 0.015:
            break
    total = lambda: broker_cpu() + sum(os.times()[:4])
    before = total()
    action()
    if flushed:
        flush(flushed)
    return max(total() - before, 0.01)


def wall(action):
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def run(*commands, stdin=os.devnull, lines=None):
    """A pipeline into a file, which must then have that many lines."""
    with open(stdin) as source, open(f"{work}/out", "w") as out:
        subprocess.run(["bash", "-o", "pipefail", "-c", " | ".join(map(shlex.join, commands))], stdin=source, stdout=out, env=ENV, check=True)
    if lines is not None:
        assert int(subprocess.check_output(["wc", "-l", out.name]).split()[0]) == lines, commands


def on_terminal(command):
    reader, writer = pty.openpty()
    child = subprocess.Popen(command, stdout=writer, env=ENV)
    os.close(writer)
    # Linux reports the end of a terminal's output as an error.
    with open(reader, "rb") as terminal, contextlib.suppress(OSError):
        while terminal.read(1 << 16):
            pass
    assert child.wait() == 0


def request(path, body=None):
    with contextlib.closing(http.client.HTTPConnection(HTTP, timeout=600)) as connection:
        connection.request("GET" if body is None else "POST", path, body and json.dumps(body), {"content-type": "application/json"} if body else {})
        response = connection.getresponse()
        assert response.status < 300, (path, response.read())
        return response.read()


api = lambda path, body=None: json.loads(request(f"/api/v1{path}", body))
sql = lambda text: api("/sql", {"sql": text})["rows"]
table = lambda topic: api(f"/topics/{topic}/table")
scan = lambda topic: f"delta_scan('{table(topic)['location']}')"
bayou = lambda *words: [NODE, "bin/bayou.js", *words, "--broker", KAFKA, "--url", f"http://{HTTP}"]
alter = lambda topic, *configs: run(bayou("topics", "alter", topic, "--yes", *(f"--config={config}" for config in configs)))
kcat = lambda topic, *flags: ["kcat", "-q", "-b", KAFKA, "-t", topic, *flags]
# By default librdkafka rests for a second whenever 100,000 records are queued.
reader = lambda topic, *flags: kcat(topic, "-C", "-c", str(N), "-X", "queued.min.messages=10000000", "-X", "fetch.wait.max.ms=10", *flags)
duck = lambda query: cpu(lambda: db.execute(query).fetchall())
duck_program = lambda code: [sys.executable, "-c", DUCKDB + code]
duck_printing = lambda query, form: duck_program(f'''db.execute("COPY ({query}) TO '/dev/stdout' (FORMAT {form}, USE_TMP_FILE false)")''')


def kafkajs(code):
    return [NODE, "--input-type=module", "-e", f"""
      const kafka = new (await import('kafkajs')).Kafka({{ brokers: ['{KAFKA}'], logLevel: 0 }}), producer = kafka.producer()
      await producer.connect()
      const drain = async (topic, each, left = {N}) => {{
        const consumer = kafka.consumer({{ groupId: 'g' + Math.random(), maxWaitTimeInMs: 100 }})
        await consumer.subscribe({{ topic, fromBeginning: true }})
        await new Promise(done => consumer.run({{ async eachBatch({{ batch: {{ messages }} }}) {{
          await each(messages)
          if ((left -= messages.length) === 0) done()
        }} }}))
      }}
      {code}
      process.exit()"""]


def flush(topic):
    request(f"/iceberg/v1/namespaces/topics/tables/{topic}")
    until(lambda: table(topic)["freshness"]["unflushedRecords"] == 0)


def filled(topic, *commands, stdin=os.devnull, rows=N, form="auto"):
    """The CPU seconds of a pipeline that fills a new topic."""
    api("/topics", {"name": topic, "configs": {"bayou.value.format": form}})
    seconds = cpu(lambda: run(*commands, stdin=stdin), topic)
    assert table(topic)["rows"] == rows, topic
    return seconds


def rides(name, options, columns="r.*"):
    """Rides of a bicycle hire, with about 280 bytes of JSON each."""
    db.execute(f"""COPY (SELECT {columns} FROM (SELECT i AS ride, 'rider-' || hash(i, 1) % 200000 AS rider,
        ['Lyon', 'Gent', 'Porto', 'Malmö', 'Graz', 'Turin', 'Brno', 'Leeds', 'Split', 'Bonn'][1 + (hash(i, 2) % 10)::INT] AS city,
        strftime(TIMESTAMP '2026-03-01' + to_seconds(i), '%Y-%m-%dT%H:%M:%SZ') AS began, (hash(i, 3) % 5000)::INT / 100 AS fare,
        (hash(i, 4) % 20000)::INT AS metres, hash(i, 5) % 4 = 0 AS member,
        if(i % 100000 = 777, 'flat tyre', 'returned') || ' at gate ' || md5(i::VARCHAR)[:20] AS note, {{'model': 'city', 'battery': (hash(i, 6) % 101)::INT}} AS bike,
        list_transform(range(1 + i % 3), lambda j: {{'dock': (hash(i, j) % 900)::INT, 'seconds': (hash(j, i, 1) % 1800)::INT}}) AS stops
        FROM range({N}) t(i)) r) TO '{work}/{name}' ({options})""")
    return f"{work}/{name}"


FLAT, KEYED = "r.* EXCLUDE (bike, stops)", "FORMAT csv, HEADER false, DELIMITER '\t', QUOTE '', ESCAPE ''"
lines = rides("rides.jsonl", "FORMAT json")
filled("warm", kcat("warm", "-P", "-l", lines))
sql("SELECT 1")
run(bayou("produce", "warm"))


def files():
    peer = filled("rides", kcat("rides", "-P", "-l", lines))
    figures["produce"] = filled("piped", bayou("produce", "piped"), stdin=lines) / peer
    figures["produceFile"] = filled("named", bayou("produce", "named", lines)) / peer
    paths = rides("rides.csv", "FORMAT csv", FLAT), rides("rides.json", "FORMAT json, ARRAY true"), rides("rides.parquet", "FORMAT parquet")
    for name, path in zip(("csv", "array", "parquet"), paths):
        figures[name] = filled(name, bayou("produce", name, path)) / filled(f"peer-{name}", duck_printing(f"FROM '{path}'", "json"), kcat(f"peer-{name}", "-P"))
    packed = rides("rides.jsonl.gz", "FORMAT json, COMPRESSION gzip")
    figures["gzip"] = filled("gzip", bayou("produce", "gzip", packed)) / filled("peer-gzip", ["gzip", "-dc", packed], kcat("peer-gzip", "-P"))


def schemas():
    types = dict(ride="long", rider="string", city="string", began="string", fare="double", metres="int", member="boolean", note="string")
    schema = json.dumps({"type": "record", "name": "Ride", "fields": [{"name": name, "type": kind} for name, kind in types.items()]})
    number, flat = json.loads(request("/subjects/avro-value/versions", {"schema": schema}))["id"], rides("flat.jsonl", "FORMAT json", FLAT)
    codec = f"const type = (await import('avsc')).default.Type.forSchema({schema})\n"
    figures["encode"] = filled("avro", bayou("produce", "avro", "--encode"), stdin=flat) / filled("peer-avro", kafkajs(f"""{codec}
        const head = Buffer.from([0, 0, 0, 0, {number}]), messages = []
        for await (const line of (await import('node:readline')).createInterface({{ input: process.stdin }}))
          if (messages.push({{ value: Buffer.concat([head, type.toBuffer(JSON.parse(line))]) }}) === 1000)
            await producer.send({{ topic: 'peer-avro', messages: messages.splice(0) }})"""), stdin=flat)
    run(reader("avro"))
    printing = "all => process.stdout.write(all.map(({ value }) => JSON.stringify(type.fromBuffer(value.subarray(5))) + '\\n').join(''))"
    figures["decode"] = cpu(lambda: run(bayou("consume", "avro", "-e", "--decode"), lines=N)) / cpu(lambda: run(kafkajs(f"{codec}await drain('avro', {printing})"), lines=N))


def commands():
    run(reader("rides"))
    peer = cpu(lambda: run(reader("rides"), lines=N))
    figures["consume"] = cpu(lambda: run(bayou("consume", "rides", "-e"), lines=N)) / peer
    figures["group"] = cpu(lambda: run(bayou("consume", "rides", "--until", str(N), "--group", "g"), lines=N)) / peer
    figures["copy"] = filled("copy", bayou("copy", "rides", "copy")) / filled("peer-copy", reader("rides"), kcat("peer-copy", "-P"))
    query = "SELECT ride, rider, city, began, fare, metres, note FROM "
    shown = duck_program(f'db.sql("{query}{scan("rides")} LIMIT 60000").show(max_rows=60000, max_width=200)')
    figures["sqlTable"] = cpu(lambda: on_terminal(bayou("sql", f"{query}rides LIMIT 60000", "--limit", "60000"))) / cpu(lambda: on_terminal(shown))
    figures["sqlPipe"] = cpu(lambda: run(bayou("sql", f"{query}rides"), ["cat"], lines=N + 1)) / cpu(lambda: run(duck_printing(query + scan("rides"), "csv"), ["cat"]))
    often = lambda command: cpu(lambda: [subprocess.run(command, stdout=subprocess.DEVNULL, env=ENV, check=True) for _ in range(10)])
    figures["topics"] = often(bayou("topics", "list")) / often([NODE, "-e", "0"])


def beside_writes(action):
    """The seconds of `action` beside 50 writes a second, and the p99 of their acknowledgements in ms."""
    task, waits = pool.submit(wall, action), []
    while not task.done() or not waits:
        waits.append(wall(lambda: api("/topics/warm/records", {"records": [{"value": '{"ride":1}'}]})))
        time.sleep(max(0, 0.02 - waits[-1]))
    return task.result(), 1000 * sorted(waits)[len(waits) * 99 // 100]


def queries():
    search = lambda: request("/api/v1/topics/rides/records/search?text=flat%20tyre&decode=true")
    group = lambda: sql("SELECT rider, count(*) AS n FROM rides GROUP BY rider ORDER BY n DESC LIMIT 10")
    search(), group()
    idle, (busy, figures["searchAckMs"]) = wall(search), beside_writes(search)
    figures["search"] = busy / idle
    figures["queryAckMs"] = beside_writes(lambda: [group() for _ in range(5)])[1]
    figures["exportAckMs"] = beside_writes(lambda: run(bayou("sql", "FROM rides")))[1]
    both = lambda: list(pool.map(lambda _: group(), range(2)))
    # The first pair starts the second query process.
    both()
    figures["twoQueries"] = wall(both) / wall(group)
    rows = f"SELECT ride, rider, city, began, fare, metres, member, note, bike, stops FROM {scan('rides')}"
    figures["value"] = cpu(lambda: sql("SELECT max(value) FROM rides")) / duck(f"SELECT max(to_json(r)::VARCHAR) FROM ({rows}) r")


def untyped():
    filled("bytes", kcat("bytes", "-P", "-l", lines), form="bytes")
    values = f"(SELECT decode(value) AS v FROM {scan('bytes')})"
    figures["limitSeconds"] = cpu(lambda: sql("SELECT ride, city FROM bytes LIMIT 10"))
    group = lambda: sql("SELECT count(*), city, avg(fare) FROM bytes GROUP BY city")
    group()
    figures["groupBy"] = cpu(group) / duck(f"SELECT count(*), v ->> 'city' AS city, avg((v ->> 'fare')::DOUBLE) FROM {values} GROUP BY city")
    shape = db.execute(f"SELECT json_structure(v) FROM {values} LIMIT 1").fetchone()[0]
    peer = duck(f"COPY (SELECT unnest(from_json(v, '{shape}')) FROM {values}) TO '{work}/typed.parquet' (COMPRESSION zstd)")
    is_typed = lambda state: state["typing"] and state["typing"]["files"] == 0 and any(column["name"] == "fare" for column in state["columns"])
    figures["backfill"] = cpu(lambda: (alter("bytes", "bayou.value.format=auto"), until(lambda: is_typed(table("bytes"))))) / peer


def jobs():
    derive = lambda: api("/derived-topics", {"name": "graz", "sql": "SELECT * FROM rides WHERE city = 'Graz'"})
    ours = cpu(lambda: (derive(), until(lambda: api("/derived-topics/graz")["lag"] == 0)), "graz")
    figures["derived"] = ours / filled("peer-graz", kafkajs("""await drain('rides', async all => {
          const messages = all.filter(({ value }) => JSON.parse(value).city === 'Graz').map(({ value }) => ({ value }))
          if (messages.length > 0) await producer.send({ topic: 'peer-graz', messages })
        })"""), rows=table("graz")["rows"])
    for name, keys, configs, rows_of in (
        ("current", N, ["bayou.current.table=true"], lambda state: (state["current"] or {}).get("rows")),
        ("compaction", N // 10, ["cleanup.policy=compact", "segment.ms=100", "max.compaction.lag.ms=100"], lambda state: state["rows"]),
    ):
        filled(name, kcat(name, "-P", "-K", "\t", "-l", rides("keyed", KEYED, f"'k' || ride % {keys}, to_json(r)")))
        peer = duck(f"""COPY (FROM {scan(name)} SEMI JOIN (SELECT partition, max("offset") AS "offset" FROM {scan(name)} GROUP BY partition, key)
            USING (partition, "offset")) TO '{work}/last.parquet' (COMPRESSION zstd)""")
        figures[name] = cpu(lambda: (alter(name, *configs), until(lambda: rows_of(table(name)) == keys))) / peer
    lake = f"{STORE}/lake/rides"
    deltalake.write_deltalake(lake, pyarrow.json.read_json(lines))
    attach = bayou("attach", lake, "--topic", "attached", "--key", "rider", "--partitions", "4")
    figures["attached"] = cpu(lambda: (run(attach), run(reader("attached"), lines=N))) / duck(f"COPY (FROM delta_scan('{lake}')) TO '{work}/rows.json'")


for measure in files, schemas, commands, queries, untyped, jobs:
    measure()
    print(json.dumps(figures), flush=True)
