"""Produces the numbers from 0 on with librdkafka's idempotent producer, until its input ends.

Arguments: bootstrap servers, topic. It prints "flowing" at the first acknowledgement. At the end it prints the acknowledged offset of each
number, or its error, as one JSON array.
"""
import json
import select
import sys

from confluent_kafka import Producer

bootstrap, topic = sys.argv[1:3]
producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 1, "message.timeout.ms": 30000})
results = []


def note(error, message):
    number = int(message.value())
    results[number] = message.offset() if error is None else str(error)
    if number == 0:
        print("flowing", flush=True)


def send():
    producer.produce(topic, str(len(results)), partition=0, on_delivery=note)
    results.append(None)
    producer.poll(0)


while not select.select([sys.stdin], [], [], 0.002)[0]:
    send()
send()
producer.flush(30)
print(json.dumps(results), flush=True)
