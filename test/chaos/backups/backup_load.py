"""BackupLoad.java with librdkafka, without Streams. It takes BOOTSTRAP RUN PARTITIONS, and prints the same lines."""

import itertools
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer

BOOTSTRAP, RUN, PARTITIONS = sys.argv[1], sys.argv[2], int(sys.argv[3])
SETTINGS = {"bootstrap.servers": BOOTSTRAP, "log_level": 0, "reconnect.backoff.max.ms": 1000}
PAUSE_S = 0.2


def produce():
    producer = Producer(SETTINGS | {"enable.idempotence": True})
    for number in itertools.count():
        producer.produce("plain", f"librdkafka/{RUN}/{number}", partition=number % PARTITIONS)
        producer.poll(0)
        time.sleep(PAUSE_S / 2)


def transact():
    numbers = itertools.count()
    while True:
        producer = Producer(SETTINGS | {"transactional.id": "librdkafka", "transaction.timeout.ms": 10000})
        try:
            producer.init_transactions()
            for number in numbers:
                producer.begin_transaction()
                for partition in range(PARTITIONS):
                    producer.produce("transactions", f"librdkafka/{RUN}/{number}", partition=partition)
                producer.flush()
                time.sleep(PAUSE_S)
                if number % 5 == 4:
                    producer.abort_transaction()
                else:
                    producer.commit_transaction()
        except KafkaException as error:
            print(error, file=sys.stderr)


def consume():
    member = {"group.id": "librdkafka", "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}
    consumer = Consumer(SETTINGS | member | {"auto.offset.reset": "earliest", "auto.commit.interval.ms": 500})
    consumer.subscribe(["plain", "transactions"])
    while True:
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            print(f"read librdkafka {message.topic()}-{message.partition()} {message.offset()}", flush=True)


threading.Thread(target=produce, daemon=True).start()
threading.Thread(target=transact, daemon=True).start()
consume()
