"""An application on librdkafka: writes numbers to the partitions of a topic, reads them back with a consumer group, and tells each as a line.

ledger.py TOPIC SETTINGS NEXT,NEXT,... (SETTINGS: JSON of client settings; the next number of each partition, or "" to read only). Ends in order at SIGTERM, as when it
is deployed again.
Prints "ready" when it can be ended in order, then "wrote PARTITION NUMBER OFFSET", "lost PARTITION NUMBER REASON", "read PARTITION NUMBER OFFSET", and "error TEXT" for all else that the client reports.
"""

import json
import signal
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, Producer

TOPIC, SETTINGS, NEXT = sys.argv[1:4]
EACH_SECONDS = 0.02
ended = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: ended.set())


def say(*words):
    """In one write, because two threads do it."""
    sys.stdout.write(" ".join(str(word) for word in words) + "\n")
    sys.stdout.flush()


def complain(error):
    """A connection that ends or cannot be made is news of the client's about a broker that restarts. It goes on by itself, and nothing is asked of the application."""
    if error.code() != KafkaError._TRANSPORT:
        say("error", error)


def settled(error, message):
    partition, number = message.partition(), message.value().decode()
    if error is None:
        say("wrote", partition, number, message.offset())
    else:
        say("lost", partition, number, error)


identities = []


def watch_identity(text):
    """The producer gives up no record and the brokers lose none, so nothing excuses a new epoch or id."""
    state = json.loads(text)["eos"]
    identity = state["producer_id"], state["producer_epoch"]
    if identity[0] >= 0 and identity not in identities:
        if identities:
            say("error", f"the producer's id and epoch went from {identities[-1]} to {identity}")
        identities.append(identity)


def read(settings):
    consumer = Consumer(settings | {"group.id": f"{TOPIC}-readers", "auto.offset.reset": "earliest", "session.timeout.ms": 6000})
    consumer.subscribe([TOPIC])
    while not ended.is_set():
        message = consumer.poll(0.1)
        if message is None:
            continue
        if message.error():
            say("error", message.error())
        else:
            say("read", message.partition(), message.value().decode(), message.offset())
    consumer.close()


def main():
    say("ready")
    settings = json.loads(SETTINGS) | {"error_cb": complain, "log_level": 0, "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200}
    reader = threading.Thread(target=read, args=(settings,))
    reader.start()
    producer = Producer(settings | {"enable.idempotence": True, "linger.ms": 2, "statistics.interval.ms": 200, "stats_cb": watch_identity})
    following = [int(number) for number in NEXT.split(",") if number]
    while not ended.is_set():
        for partition, number in enumerate(following):
            producer.produce(TOPIC, str(number).encode(), partition=partition, on_delivery=settled)
            following[partition] += 1
        producer.poll(0)
        time.sleep(EACH_SECONDS)
    producer.flush()
    reader.join()
    say("next", ",".join(str(number) for number in following))


main()
