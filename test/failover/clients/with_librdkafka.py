"""The application of ../history.ts with librdkafka."""
import itertools
import os
import select
import sys
import threading
import time
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

brokers, name, zone = sys.argv[1:]
INPUT, OUTPUTS = f"{name}-in", [f"{name}-a", f"{name}-b"]
PATIENCE_MS = 180_000


def tuned(settings):
    return {} if "CLIENT_DEFAULTS" in os.environ else settings


COMMON = {"bootstrap.servers": brokers, **tuned({"socket.timeout.ms": 10_000}), **({"client.id": f"{name},zone={zone}"} if zone else {})}
KEY = "." * 30_000 if zone else None
# If the request for metadata before a first join fails, librdkafka joins only after its next refresh, by default in five minutes.
CONSUMING = {**COMMON, "auto.offset.reset": "earliest", "topic.metadata.refresh.interval.ms": 30_000}
transactions = itertools.count(1)


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def delivered(error, message):
    if error is None:
        say("acked", message.partition(), message.offset(), message.value().decode())
    else:
        say("error producer", error)


def produce():
    producer = Producer({**COMMON, "enable.idempotence": True})
    number = 0
    while not select.select([sys.stdin], [], [], 0.1)[0]:
        producer.produce(INPUT, str(number), KEY, partition=number % 2, on_delivery=delivered)
        producer.poll(0)
        number += 1
    producer.flush()
    say("sent", number)


def poll(consumer):
    messages = consumer.consume(500, 0.1)
    for message in messages:
        if message.error() is not None:
            raise KafkaException(message.error())
    return messages


def send_offsets(producer, consumer, offsets):
    """Returns False if the transaction must be aborted, because the group's coordinator has left the cluster without a response.

    The consumer is kept. Its leave would go to that broker too, so a new one would wait for the session timeout of the old member.
    """
    try:
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        return True
    except KafkaException as error:
        if error.args[0].code() != KafkaError._DESTROY_BROKER or not error.args[0].txn_requires_abort():
            raise
        say("error copier", error)
        return False


def transact(producer, consumer, messages):
    """Returns whether it has committed."""
    transaction = next(transactions)
    producer.begin_transaction()
    say("begun", transaction, len(messages))
    for topic, message in itertools.product(OUTPUTS, messages):
        producer.produce(topic, f"{transaction}:{message.value().decode()}", partition=message.partition())
    offsets = {message.partition(): message.offset() + 1 for message in messages}
    has_offsets = send_offsets(producer, consumer, [TopicPartition(INPUT, *place) for place in offsets.items()])
    producer.flush()
    time.sleep(0.2)
    if transaction % 5 == 0 or not has_offsets:
        producer.abort_transaction()
        say("aborted", transaction)
        return False
    say("committing", transaction)
    producer.commit_transaction()
    say("committed", transaction)
    return True


def copy():
    group = f"{name}-copier"
    producer = Producer({**COMMON, "transactional.id": group, **tuned({"transaction.timeout.ms": PATIENCE_MS})})
    producer.init_transactions()
    print("the copier has its producer id", file=sys.stderr, flush=True)
    with closing(Consumer({**CONSUMING, "group.id": group, "enable.auto.commit": False, **tuned({"session.timeout.ms": PATIENCE_MS})})) as consumer:
        consumer.subscribe([INPUT])
        while True:
            messages = poll(consumer)
            while messages and not transact(producer, consumer, messages):
                pass


def read():
    """Only its rack tells the zone."""
    with closing(Consumer({**CONSUMING, "group.id": f"{name}-reader", "client.id": "rdkafka", "client.rack": zone})) as consumer:
        consumer.subscribe([INPUT, *OUTPUTS])
        while True:
            for message in poll(consumer):
                say("read", message.topic(), message.partition(), message.offset(), message.value().decode())


def insist(role, run):
    while True:
        try:
            run()
        except KafkaException as error:
            say("error", role, error)
            time.sleep(0.5)


threading.Thread(target=insist, args=("copier", copy), daemon=True).start()
threading.Thread(target=insist, args=("reader", read), daemon=True).start()
produce()
threading.Event().wait()
