"""Sends orders as JSON. Order n has n cents, so the job can check its sum.

  produce.py COUNT     takes BROKER (host:port)
"""
import json
import os
import sys

from confluent_kafka import Producer

COUNTRIES = ["BR", "DE", "IN", "JP", "US"]

count = int(sys.argv[1])
failures = []
producer = Producer({
    "bootstrap.servers": os.environ.get("BROKER", "127.0.0.1:9092"),
    "enable.idempotence": True,
    "queue.buffering.max.messages": 0,
    "on_delivery": lambda error, _: error and failures.append(error),
})
for n in range(1, count + 1):
    producer.produce("orders", json.dumps({"id": n, "country": COUNTRIES[n % len(COUNTRIES)], "cents": n}), str(n))

if producer.flush(60) > 0 or failures:
    sys.exit(f"not all orders were acknowledged: {failures[:1]}")
print(f"sent {count} orders")
