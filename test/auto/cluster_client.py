"""The clients of a program that plays histories of schemas. Its first arguments are BOOTSTRAP HTTP STORE."""
import json
import sys
import urllib.error
import urllib.request

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

bootstrap, http, store = sys.argv[1:4]
client = {"bootstrap.servers": bootstrap, "log_level": 0}
producer = Producer({**client, "enable.idempotence": True, "linger.ms": 0})


def call(method, path, body=None):
    request = urllib.request.Request(http + path, body and json.dumps(body).encode(), {"content-type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=300) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        raise AssertionError(f"{path}: {error.code} {error.read().decode()}\n{body}") from None


def post(path, body):
    return call("POST", path, body)


def ask(line):
    """Asks the calling test to do something, and waits until it is done."""
    print(line, flush=True)
    sys.stdin.readline()


def consumed(topic, partitions, count):
    """The values of the first records of a topic, by partition and offset."""
    consumer = Consumer({**client, "group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 20})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    got = {}
    while len(got) < count:
        message = consumer.poll(120)
        assert message is not None and message.error() is None, f"{topic}: only {len(got)} of {count} records"
        got[message.partition(), message.offset()] = message.value()
    consumer.close()
    return got
