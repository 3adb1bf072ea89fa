"""confluent-kafka (librdkafka) as a program of ../../echo-clients.ts, which describes the arguments and lines."""

import os
import sys
import threading

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

bootstrap, topic, count, client_id, rack = sys.argv[1:]
partitions = range(int(count))
settings = {"bootstrap.servers": bootstrap, "client.id": client_id}


def report(event, error, message):
    line = f"failed {error}" if error else f"{event} {message.partition()} {message.value().decode()} {message.offset()}"
    os.write(1, f"{line}\n".encode())


def consume():
    consumer = Consumer({**settings, "client.rack": rack, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in partitions])
    while True:
        message = consumer.poll(1)
        if message is not None:
            report("read", message.error(), message)


def deliver():
    while True:
        producer.poll(1)


producer = Producer({**settings, "enable.idempotence": True})
if topic != "-":
    threading.Thread(target=consume, daemon=True).start()
threading.Thread(target=deliver, daemon=True).start()
for line in sys.stdin:
    value, target = [*line.split(), topic][:2]
    for partition in partitions:
        producer.produce(target, value, partition=partition, on_delivery=lambda error, message: report("acked", error, message))
os._exit(0)
