"""librdkafka.py BROKERS CLIENT...: runs clients of workloads.ts, and prints the lines of history.ts."""
import base64
import itertools
import os
import random
import sys
import threading
import time
import traceback

from confluent_kafka import Consumer, Producer

brokers, *clients = sys.argv[1:]
calm = threading.Event()


def say(name, event, text):
    os.write(1, f"{time.time() * 1000:.0f} {name} {event} {text}\n".encode())


def send(producer, name, topic, number, padding=b""):
    record = f"{name}/{topic}/{number}"
    say(name, "sent", record)
    producer.produce(topic, f"{record} ".encode() + padding, name, on_delivery=lambda error, _: say(name, "error" if error else "acked", error or record))


def poll_until(producer, moment):
    producer.poll(0)
    while (left := moment - time.time()) > 0:
        producer.poll(max(left, 0.001))


def plain(config, name, topics, *_):
    producer = Producer(config)
    for number in itertools.count():
        poll_until(producer, (time.time() // 2 + 1) * 2)
        for topic in topics:
            send(producer, name, topic, number)


def bulk(config, name, topics, _, rate, size):
    producer, due = Producer(config), time.time()
    for count in itertools.count():
        due += 1 / (len(topics) if calm.is_set() else int(rate))
        poll_until(producer, due)
        send(producer, name, topics[count % len(topics)], count // len(topics), base64.b64encode(random.randbytes(int(size) * 3 // 4)))


def group(config, name, topics, group_id, *_):
    consumer = Consumer({**config, "group.id": group_id, "auto.offset.reset": "earliest"})
    consumer.subscribe(topics)
    while True:
        message = consumer.poll()
        if message.error():
            say(name, "error", message.error())
        else:
            say(name, "read", message.value().partition(b" ")[0].decode())


def crash(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = crash
for client in clients:
    role, name, topics, *rest = client.split(":")
    config = {"bootstrap.servers": brokers, "client.id": name}
    threading.Thread(target={"plain": plain, "bulk": bulk, "group": group}[role], args=(config, name, topics.split(","), *rest)).start()
sys.stdin.read()
calm.set()
