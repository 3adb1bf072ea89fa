"""OrdinaryClients.java with librdkafka. It takes the same arguments and prints the same lines."""

import os
import queue
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

BOOTSTRAP, NAME, MEMORY_LAG_MS, BUCKET_LAG_MS = sys.argv[1:5]
COMMON = {"bootstrap.servers": BOOTSTRAP, "log_level": 0}
# By default librdkafka reads 64 MB ahead, so the broker would never see a consumer that is behind.
SHORT_QUEUE = {"queued.max.messages.kbytes": 1024, "fetch.max.bytes": 1048576, "fetch.queue.backoff.ms": 50}
offers = {role: queue.SimpleQueue() for role in ("producer", "tuned-producer", "transactions", "commits")}
hurried = threading.Event()


def say(*words):
    os.write(1, (" ".join(map(str, words)).replace("\n", " ") + "\n").encode())


def start(role, work, *arguments):
    def run():
        try:
            work(role, *arguments)
        except Exception as error:
            say("error", role, error)

    threading.Thread(target=run, daemon=True).start()


def take_all(role):
    taken = [offers[role].get()]
    while not offers[role].empty():
        taken.append(offers[role].get())
    return taken


def open_consumer(role, topic, own):
    group = {"group.id": f"{NAME}-{role}", "group.instance.id": "only", "auto.offset.reset": "earliest"}
    consumer = Consumer(COMMON | group | own)
    consumer.subscribe([f"{NAME}-{topic}"])
    return consumer


def produce(role, topic, own):
    producer = Producer(COMMON | own)

    def report(error, message):
        if error is None:
            say("done", role, message.key().decode())
        else:
            say("error", role, error)

    def poll(_):
        while True:
            producer.poll(1)

    start(role, poll)
    while True:
        key, size = offers[role].get()
        producer.produce(f"{NAME}-{topic}", os.urandom(size), key, on_delivery=report)


def transact(role):
    producer = Producer(COMMON | {"transactional.id": NAME})
    producer.init_transactions()
    while True:
        taken = take_all(role)
        producer.begin_transaction()
        for key, size in taken:
            producer.produce(f"{NAME}-transactions", os.urandom(size), key)
        producer.commit_transaction()
        for key, _ in taken:
            say("done", role, key)


def commit(role):
    consumer = open_consumer(role, "plain", {"enable.auto.commit": False})
    while not consumer.assignment():
        consumer.poll(0.1)
    while True:
        taken = take_all(role)
        consumer.consume(1000, 0)
        consumer.commit(offsets=[TopicPartition(f"{NAME}-plain", 0, 0)], asynchronous=False)
        for key, _ in taken:
            say("done", role, key)


def consume(role, topic, lag_ms, own):
    # An offset is stored after its record is handled, so a restart skips nothing.
    consumer = open_consumer(role, topic, own | {"enable.auto.offset.store": False})
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error() is not None:
            say("error", role, message.error())
            continue
        hurried.wait(max(0, (message.timestamp()[1] + int(lag_ms)) / 1000 - time.time()))
        say("done", role, message.key().decode())
        consumer.store_offsets(message)


start("producer", produce, "plain", {})
start("tuned-producer", produce, "bulk", {"linger.ms": 200, "enable.idempotence": True})
start("transactions", transact)
start("commits", commit)
start("consumer", consume, "plain", 0, {})
start("tuned-consumer", consume, "bulk", 0, {"fetch.min.bytes": 200_000})
start("from-memory", consume, "bulk", MEMORY_LAG_MS, SHORT_QUEUE)
start("from-bucket", consume, "bulk", BUCKET_LAG_MS, SHORT_QUEUE | {"fetch.min.bytes": 200_000})
start("read-committed", consume, "transactions", 0, {})
for line in sys.stdin:
    words = line.split()
    if words[0] == "hurry":
        hurried.set()
    else:
        offers[words[0]].put((words[1], int(words[2])))
os._exit(0)
