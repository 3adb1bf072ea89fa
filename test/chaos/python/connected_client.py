"""ConnectedClient.java with librdkafka. It takes the same arguments and prints the same lines."""

import os
import select
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

BOOTSTRAP, TOPIC, PARTITIONS, INTERVAL_MS = sys.argv[1:5]
SETTINGS = {"bootstrap.servers": BOOTSTRAP, "log_level": 0} | dict(pair.split("=", 1) for pair in sys.argv[5:])


def say(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def report(role, error, message):
    if error is None:
        say("done", role, message.partition(), message.timestamp()[1], round(time.time() * 1000))
    else:
        say("error", role, error)


def produce():
    producer = Producer(SETTINGS)
    while True:
        for partition in range(int(PARTITIONS)):
            producer.produce(TOPIC, b"", partition=partition, on_delivery=lambda error, sent: report("producer", error, sent))
        due = time.monotonic() + int(INTERVAL_MS) / 1000
        while (left := due - time.monotonic()) > 0:
            producer.poll(left)


def commit(consumer):
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        # The automatic commit has just stored every offset.
        if error.args[0].code() != KafkaError._NO_OFFSET:
            say("error", "consumer", error)
    say("committed", "consumer")


def consume():
    consumer = Consumer(SETTINGS | {"group.id": f"{TOPIC}-consumer"})
    consumer.subscribe([TOPIC], on_revoke=lambda *_: say("error", "consumer", "its partitions were revoked or lost"))
    while True:
        message = consumer.poll(1)
        if message is not None:
            report("consumer", message.error(), message)
        if select.select([sys.stdin], [], [], 0)[0]:
            if not sys.stdin.readline():
                os._exit(0)
            commit(consumer)


threading.Thread(target=produce, daemon=True).start()
consume()
