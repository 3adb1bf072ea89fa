"""A producer with librdkafka for partition 0 of a topic.

  timed_producer.py quiet TOPIC SECONDS KEY=VALUE...   sends one small record at a time, and prints the median wait in ms
  timed_producer.py bulk TOPIC MB_A_SECOND KEY=VALUE... sends records that do not compress, until its stdin ends
"""

import os
import select
import statistics
import sys
import time

from confluent_kafka import Producer

MODE, TOPIC, AMOUNT = sys.argv[1:4]
BULK_BYTES = 100_000
producer = Producer({"log_level": 0, "linger.ms": 0} | dict(pair.split("=", 1) for pair in sys.argv[4:]))


def send_one():
    results = []
    began = time.monotonic()
    producer.produce(TOPIC, b"x" * 100, partition=0, on_delivery=lambda error, _: results.append(error))
    while not results:
        producer.poll(1)
    if results[0] is not None:
        sys.exit(str(results[0]))
    return 1000 * (time.monotonic() - began)


if MODE == "bulk":
    while not select.select([sys.stdin], [], [], BULK_BYTES / 1e6 / float(AMOUNT))[0]:
        producer.produce(TOPIC, os.urandom(BULK_BYTES), partition=0)
        producer.poll(0)
else:
    send_one()
    waits, end = [], time.monotonic() + float(AMOUNT)
    while time.monotonic() < end:
        waits.append(send_one())
        time.sleep(0.01)
    print(statistics.median(waits))
