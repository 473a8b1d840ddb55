"""librdkafka with its defaults sends records of 100 B with keys at a steady rate. After the warm-up it notes the milliseconds until each is acknowledged, and prints them."""
import json
import sys
import time

from confluent_kafka import Producer

brokers, topic = sys.argv[1:3]
rate, warmup, seconds = map(float, sys.argv[3:6])
producer = Producer({"bootstrap.servers": brokers})
waits, errors = [], []
began = time.monotonic()


def delivered(due, error):
    if error is not None:
        errors.append(error)
    elif due >= began + warmup:
        waits.append(round((time.monotonic() - due) * 1000, 1))


for number in range(int(rate * (warmup + seconds))):
    due = began + number / rate
    while time.monotonic() < due:
        producer.poll(0.002)
    producer.produce(topic, b"x" * 100, str(number), on_delivery=lambda error, _, due=due: delivered(due, error))
if producer.flush(120) > 0 or errors:
    sys.exit(f"records were not acknowledged: {errors[:1]}")
print(json.dumps(waits))
