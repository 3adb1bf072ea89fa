"""librdkafka producers without idempotence, and a consumer. Prints a JSON line for each producer.

usage: timed_out_producers.py SETTINGS_AS_JSON
It prints "running" after the first acknowledgements. The trouble lasts from the line "trouble" on stdin until the line "over".
"""
import json
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

SETTINGS = json.loads(sys.argv[1])
KINDS = {"default": {}, "impatient": {"request.timeout.ms": 8000, "socket.timeout.ms": 8000}}
RECORDS_PER_SECOND, RECORD_BYTES = 100, 2000
phase = "before"
acknowledged, read = ({name: [] for name in KINDS} for _ in range(2))


def produce(name):
    producer = Producer({**SETTINGS, **KINDS[name], "client.id": name, "log_level": 0})
    number, began = 0, time.monotonic()
    while phase != "over":
        note = lambda error, _, number=number: error or acknowledged[name].append((number, phase))
        producer.produce(name, str(number).ljust(RECORD_BYTES).encode(), on_delivery=note)
        number += 1
        while time.monotonic() < began + number / RECORDS_PER_SECOND:
            producer.poll(0.01)
    producer.flush(200)


def consume():
    consumer = Consumer({**SETTINGS, "client.id": "reader", "group.id": "reader", "enable.auto.commit": False, "log_level": 0})
    consumer.assign([TopicPartition(name, 0, 0) for name in KINDS])
    is_read = lambda name: len(read[name]) >= consumer.get_watermark_offsets(TopicPartition(name, 0), 60)[1]
    while any(each.is_alive() for each in producers) or not all(map(is_read, KINDS)):
        for message in consumer.consume(1000, 0.2):
            if message.error() is None:
                read[message.topic()].append((int(message.value()), phase))


producers = [threading.Thread(target=produce, args=(name,), daemon=True) for name in KINDS]
reader = threading.Thread(target=consume, daemon=True)
for thread in (*producers, reader):
    thread.start()
while not all(read.values()):
    time.sleep(0.05)
print("running", flush=True)
while phase != "over":
    phase = sys.stdin.readline().strip() or "over"
reader.join()

for name in KINDS:
    numbers, highest, late = [number for number, _ in read[name]], -1, 0
    for number in numbers:
        late, highest = late + (number < highest), max(highest, number)
    in_trouble = lambda entries: RECORD_BYTES * sum(when == "trouble" for _, when in entries)
    figures = {
        "name": name,
        "records": len(set(numbers)),
        "lost": len({number for number, _ in acknowledged[name]} - set(numbers)),
        "duplicates": len(numbers) - len(set(numbers)),
        "late": late,
        "acknowledgedBytes": in_trouble(acknowledged[name]),
        "readBytes": in_trouble(read[name]),
    }
    print(json.dumps(figures), flush=True)
