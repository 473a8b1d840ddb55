"""The programs of optimize.ts: a producer, delta-rs and a consumer. Takes a step and its options as JSON, and prints a JSON object."""
import json
import os
import random
import sys
import time
import zlib

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from deltalake import DeltaTable
from deltalake.fs import DeltaStorageHandler
from pyarrow import fs, parquet

FLUSH_BYTES = 8_000_000


def checksum_of(partition, offset, key, value):
    return zlib.crc32(value, zlib.crc32(b"%d/%d/%s" % (partition, offset, key)))


def produce(brokers, topic, partitions, records, size, is_json):
    numbers, checksum, errors = random.Random(1), 0, []
    settings = {"bootstrap.servers": brokers, "enable.idempotence": True, "delivery.report.only.error": True, "log_level": 2}
    producer = Producer({**settings, "on_delivery": lambda error, _: errors.append(error)})
    for n in range(records):
        key = b"%08x" % numbers.getrandbits(32)
        if is_json:
            start = b'{"id":%d,"user":"u%d","price":%d.5,"tags":["a","t%d"],"text":"' % (n, n % 977, n % 1000, n % 7)
            value = start + numbers.randbytes((size - len(start) - 2) // 2).hex().encode() + b'"}'
        else:
            value = numbers.randbytes(size)
        producer.produce(topic, value, key, n % partitions)
        checksum += checksum_of(n % partitions, n // partitions, key, value)
        if (n + 1) % (FLUSH_BYTES // size) == 0:
            producer.flush()
    producer.flush()
    if errors:
        raise KafkaException(errors[0])
    return {"checksum": checksum}


def consume(brokers, topic, partitions, records):
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic, "enable.auto.commit": False, "log_level": 2})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
    started, checksum = time.monotonic(), 0
    while records > 0:
        for message in consumer.consume(min(records, 1000), 0.2):
            if message.error() is not None:
                raise KafkaException(message.error())
            checksum += checksum_of(message.partition(), message.offset(), message.key(), message.value())
            records -= 1
    return {"checksum": checksum, "seconds": time.monotonic() - started}


def optimize(url, storage, z_order=None, target_size=None):
    job = DeltaTable(url, storage_options=storage).optimize
    done = job.compact(target_size=target_size) if z_order is None else job.z_order(z_order, target_size=target_size)
    if done["numFilesAdded"] == 0:
        raise RuntimeError("OPTIMIZE has changed nothing")
    return {}


def describe(url, storage):
    sizes = DeltaTable(url, storage_options=storage).get_add_actions()
    sizes = dict(zip(sizes["path"].to_pylist(), sizes["size_bytes"].to_pylist()))
    files = fs.PyFileSystem(DeltaStorageHandler(url, storage))
    largest = parquet.ParquetFile(files.open_input_file(max(sizes, key=sizes.get))).metadata
    return {"bytes": sum(sizes.values()), "rowGroupBytes": largest.row_group(0).total_byte_size, "columns": largest.num_columns}


step = {one.__name__: one for one in [produce, consume, optimize, describe]}[sys.argv[1]]
print(json.dumps(step(**json.loads(sys.argv[2]))), flush=True)
# The threads of Arrow can abort an orderly exit.
os._exit(0)
