"""A client with librdkafka, kafka-python or aiokafka. ../ticked-clients.ts describes its arguments and its lines."""

import asyncio
import os
import queue
import ssl
import sys
import threading
from functools import partial

LIBRARY, MODE, NAME, BOOTSTRAP, TOPIC, PARTITIONS, AUTHORITY, USER, PASSWORD = sys.argv[1:]
SCRAM = {"bootstrap_servers": BOOTSTRAP, "security_protocol": "SASL_SSL", "sasl_mechanism": "SCRAM-SHA-512"}
ticks = queue.SimpleQueue()


def say(*words):
    os.write(1, (" ".join(map(str, words)).replace("\n", " ") + "\n").encode())


def report(partition, tick, error=None):
    if error is None:
        say("done", partition, int(tick))
    else:
        say("failed", partition, int(tick), repr(error))


def take_records():
    taken = [ticks.get()]
    while not ticks.empty():
        taken.append(ticks.get())
    return [(partition, tick) for tick in taken for partition in range(int(PARTITIONS))]


def attempt(call):
    try:
        call()
        return True
    except Exception as error:
        say("error", repr(error))
        return False


def run_librdkafka():
    from confluent_kafka import Consumer, Producer

    settings = {key.replace("_", "."): value for key, value in SCRAM.items()}
    settings |= {"ssl.ca.location": AUTHORITY, "sasl.username": USER, "sasl.password": PASSWORD, "log_level": 0}
    if MODE == "consumer":
        consumer = Consumer(settings | {"group.id": NAME})
        consumer.subscribe([TOPIC])
        while True:
            records = [record for record in [consumer.poll(), *consumer.consume(1000, 0)] if record.error() is None]
            attempt(lambda: records and consumer.commit(records[-1], asynchronous=False))
            for record in records:
                report(record.partition(), record.value())
    modes = {"no-retries": {"retries": 0}, "idempotent": {"enable.idempotence": True}, "transactional": {"transactional.id": NAME}}
    producer = Producer(settings | modes.get(MODE, {}))

    def poll():
        while True:
            producer.poll(1)

    threading.Thread(target=poll).start()
    if MODE == "transactional":
        producer.init_transactions()
    while True:
        records = take_records()
        if MODE == "transactional":
            producer.begin_transaction()
        for partition, tick in records:
            producer.produce(TOPIC, tick, NAME, partition, lambda error, _, record=(partition, tick): report(*record, error))
        if MODE == "transactional" and not attempt(producer.commit_transaction):
            producer.abort_transaction()


def list_settings():
    context = ssl.create_default_context(cafile=AUTHORITY)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    own = {"consumer": {"group_id": NAME}, "unsequenced": {"enable_idempotence": False}}.get(MODE, {})
    login = {"ssl_context": context, "sasl_plain_username": USER, "sasl_plain_password": PASSWORD}
    return SCRAM | {"bootstrap_servers": BOOTSTRAP.split(",")} | login | own


def run_kafka_python():
    from kafka import KafkaConsumer, KafkaProducer

    if MODE == "consumer":
        consumer = KafkaConsumer(TOPIC, **list_settings())
        while True:
            records = sum(consumer.poll(1000).values(), [])
            attempt(lambda: records and consumer.commit())
            for record in records:
                report(record.partition, record.value)
    producer = KafkaProducer(**list_settings())
    while True:
        for partition, tick in take_records():
            sent = producer.send(TOPIC, tick, NAME.encode(), partition=partition)
            sent.add_callback(lambda _, record=(partition, tick): report(*record)).add_errback(partial(report, partition, tick))


async def run_aiokafka():
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
    from aiokafka.errors import KafkaError

    client = AIOKafkaConsumer(TOPIC, **list_settings()) if MODE == "consumer" else AIOKafkaProducer(**list_settings())
    await client.start()
    while MODE == "consumer":
        records = sum((await client.getmany(timeout_ms=1000)).values(), [])
        try:
            await client.commit()
        except KafkaError as error:
            say("error", repr(error))
        for record in records:
            report(record.partition, record.value)
    while True:
        for partition, tick in await asyncio.to_thread(take_records):
            try:
                sent = await client.send(TOPIC, tick, NAME.encode(), partition)
                sent.add_done_callback(lambda sent, record=(partition, tick): report(*record, sent.exception()))
            except KafkaError as error:
                report(partition, tick, error)


RUNS = {"librdkafka": run_librdkafka, "kafka-python": run_kafka_python, "aiokafka": lambda: asyncio.run(run_aiokafka())}
threading.Thread(target=attempt, args=[RUNS[LIBRARY]]).start()
for line in sys.stdin.buffer:
    ticks.put(line.strip())
os._exit(0)
