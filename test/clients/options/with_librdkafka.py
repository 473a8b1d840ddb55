"""The application of librdkafka (applications.ts)."""
import json
import sys
import threading
import time
import zlib

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

output = threading.Lock()


def now_ms():
    return time.time() * 1000


def config_of(job):
    own = {name: value for name, value in job["settings"].items() if not name.startswith("app.")}
    return {"bootstrap.servers": job["address"], "client.id": job["name"], "log_level": 3, **own}


def produce(job):
    with open(job["file"]) as file:
        calls = json.load(file)
    has_transactions, seconds, errors = "app.transactions" in job["settings"], job["timeoutMs"] / 1000, []
    started_ms = now_ms()
    transactions = {"transactional.id": job["name"]} if has_transactions else {}
    producer = Producer({**config_of(job), **transactions, "on_delivery": lambda error, _: error and errors.append(error)})
    # Otherwise the first records can wait a second for the library's next scan of unknown topics.
    for topic in job["topics"]:
        producer.list_topics(topic, seconds)
    if has_transactions:
        producer.init_transactions(seconds)
    for call in calls:
        if has_transactions:
            producer.begin_transaction()
        for topic, partition, key, value, header, ms in call["rows"]:
            producer.produce(job["topics"][topic], value, key, partition, timestamp=ms, headers={"header": header} if header else {})
        if has_transactions or "app.flush" in job["settings"]:
            producer.flush(seconds)
        if has_transactions:
            (producer.abort_transaction if call["isAborted"] else producer.commit_transaction)(seconds)
        time.sleep(call["pauseMs"] / 1000)
    if producer.flush(seconds) > 0 or errors:
        raise RuntimeError(f"{len(producer)} records are not acknowledged; errors: {errors[:1]}")
    return {"startedMs": started_ms, "endedMs": now_ms()}


def received_of(job, message):
    parts = [message.key(), message.value(), dict(message.headers() or []).get("header"), b"%d" % message.timestamp()[1]]
    checksum = zlib.crc32(b"|".join(b"null" if part is None else part for part in parts))
    return [job["topics"].index(message.topic()), message.partition(), message.offset(), checksum, message.key() == b"aborted"]


def consume(job):
    started_ms, received, times = now_ms(), [], set()
    consumer = Consumer({**config_of(job), "group.id": job["name"], "auto.offset.reset": "earliest"})
    try:
        if "app.assign" in job["settings"]:
            consumer.assign([TopicPartition(topic, partition) for topic in job["topics"] for partition in range(job["partitions"])])
        else:
            consumer.subscribe(job["topics"])
        while (left := job["count"] - len(times)) > 0:
            if now_ms() > started_ms + job["timeoutMs"]:
                raise TimeoutError(f"{left} records are missing")
            before = len(received)
            for message in consumer.consume(min(left, 500), 0.1):
                if message.error() is None:
                    received.append(received_of(job, message))
                    if not received[-1][4]:
                        times.add(message.timestamp()[1])
                elif message.error().code() != KafkaError._PARTITION_EOF:
                    raise KafkaException(message.error())
            if len(received) > before and "app.commit" in job["settings"]:
                consumer.commit(asynchronous=False)
        return {"startedMs": started_ms, "endedMs": now_ms(), "received": received}
    finally:
        consumer.close()


def run(job):
    try:
        outcome = produce(job) if job["role"] == "produce" else consume(job)
    except Exception as error:
        outcome = {"error": repr(error)}
    with output:
        print(json.dumps({"id": job["id"], **outcome}), flush=True)


for line in sys.stdin:
    threading.Thread(target=run, args=[json.loads(line)], daemon=True).start()
