"""librdkafka's transactional producers. Each command prints one line of JSON.

    producers.py BOOTSTRAP loop SECONDS    one transaction after the other; the times of all but the first second's, in ms
    producers.py BOOTSTRAP aborts COUNT    ten producers commit, begin again, and abort up to 30 ms later; their errors, and what can be read
"""
import json
import random
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

bootstrap, command, amount = sys.argv[1], sys.argv[2], float(sys.argv[3])
BASE = {"bootstrap.servers": bootstrap, "log_level": 0}
PARTITIONS = 6
PRODUCERS = 10
PATIENCE_S = 60


def open_producer(transactional_id):
    producer = Producer({**BASE, "transactional.id": transactional_id})
    producer.list_topics("output", PATIENCE_S)
    producer.init_transactions(PATIENCE_S)
    return producer


def loop():
    producer = open_producer("librdkafka")
    group = Consumer({**BASE, "group.id": "librdkafka"}).consumer_group_metadata()
    times, warm, offset = [], None, 0
    while warm is None or time.monotonic() < warm + amount:
        began = time.monotonic()
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce("output", b"record", partition=partition)
        offset += 1
        producer.send_offsets_to_transaction([TopicPartition("input", 0, offset)], group, PATIENCE_S)
        producer.commit_transaction(PATIENCE_S)
        warm = warm or time.monotonic() + min(1, amount)
        if began > warm:
            times.append(1000 * (time.monotonic() - began))
    return times


def commit_and_abort(number):
    """Returns the errors. A producer that has failed is replaced."""
    chance, producer, errors = random.Random(number), None, []
    for _ in range(int(amount) // PRODUCERS):
        producer = open_producer(f"aborts-{number}") if producer is None else producer
        try:
            producer.begin_transaction()
            producer.produce("output", b"committed", partition=chance.randrange(PARTITIONS))
            producer.commit_transaction(PATIENCE_S)
            producer.begin_transaction()
            producer.produce("output", b"aborted", partition=chance.randrange(PARTITIONS))
            time.sleep(chance.uniform(0, 0.03))
            producer.abort_transaction(PATIENCE_S)
        except KafkaException as failure:
            errors.append(failure.args[0].name())
            producer = None
    return errors


def count_values(least):
    consumer = Consumer({**BASE, "group.id": "reader", "enable.partition.eof": True, "enable.auto.commit": False})
    consumer.assign([TopicPartition("output", partition, 0) for partition in range(PARTITIONS)])
    values, ended, deadline = Counter(), set(), time.monotonic() + PATIENCE_S
    # The markers of the last transactions may still be on their way.
    while (len(ended) < PARTITIONS or values["committed"] < least) and time.monotonic() < deadline:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error() is None:
            values[message.value().decode() if message.value() in (b"committed", b"aborted") else "other"] += 1
        elif message.error().code() == KafkaError._PARTITION_EOF:
            ended.add(message.partition())
    return values


def aborts():
    with ThreadPoolExecutor(PRODUCERS) as pool:
        errors = Counter(error for own in pool.map(commit_and_abort, range(PRODUCERS)) for error in own)
    return {"errors": errors, "values": count_values(amount - errors.total())}


print(json.dumps({"loop": loop, "aborts": aborts}[command]()))
