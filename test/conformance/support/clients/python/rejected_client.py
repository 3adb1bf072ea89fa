"""A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts): LIBRARY ACTION BOOTSTRAP TOPIC NAME PROTOCOL."""

import asyncio
import os
import sys
import time

library, action, bootstrap, topic, name, protocol = sys.argv[1:]
is_consumer, is_transactional = action in ("subscribe", "assign"), action == "transact"
common = {"bootstrap_servers": bootstrap, "client_id": "shared"}
consuming = {**common, "group_id": name, "auto_offset_reset": "earliest"}
producing = {**common, "enable_idempotence": True, "transactional_id": name if is_transactional else None}


def say(*words):
    print(*words, flush=True)


def finish():
    say("done")
    os._exit(0)


def repeat(step):
    while True:
        try:
            return step()
        except Exception as error:
            say("error", repr(error))
            time.sleep(1)


async def repeat_async(step):
    while True:
        try:
            return await step()
        except Exception as error:
            say("error", repr(error))
            await asyncio.sleep(1)


def librdkafka():
    from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

    settings = {key.replace("_", "."): value for key, value in (consuming if is_consumer else producing).items() if value is not None}
    if is_consumer:
        consumer = Consumer({**settings, "group.protocol": protocol})
        consumer.assign([TopicPartition(topic, 0)]) if action == "assign" else consumer.subscribe([topic])

        def read():
            record = consumer.poll()
            if record.error():
                raise KafkaException(record.error())
            return record.value()

        def commit():
            for partition in consumer.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False):
                if partition.error:
                    raise KafkaException(partition.error)

        say("read", repeat(read).decode())
        repeat(commit)
        finish()
    producer, errors = Producer(settings), []

    def send():
        producer.produce(topic, name.encode(), on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if errors[-1]:
            raise KafkaException(errors[-1])

    if is_transactional:
        repeat(producer.init_transactions)
        producer.begin_transaction()
    repeat(send)
    if is_transactional:
        repeat(producer.commit_transaction)
    finish()


def kafka_python():
    from kafka import KafkaConsumer, KafkaProducer, TopicPartition

    if is_consumer:
        consumer = KafkaConsumer(**consuming)
        consumer.assign([TopicPartition(topic, 0)]) if action == "assign" else consumer.subscribe([topic])
        say("read", repeat(lambda: next(consumer)).value.decode())
        repeat(consumer.commit)
        finish()
    producer = KafkaProducer(**producing)
    if is_transactional:
        repeat(producer.init_transactions)
        producer.begin_transaction()
    repeat(lambda: producer.send(topic, name.encode()).get())
    if is_transactional:
        repeat(producer.commit_transaction)
    finish()


async def aiokafka():
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

    if is_consumer:
        consumer = AIOKafkaConsumer(**consuming)
        await consumer.start()
        consumer.assign([TopicPartition(topic, 0)]) if action == "assign" else consumer.subscribe([topic])
        say("read", (await repeat_async(consumer.getone)).value.decode())
        await repeat_async(consumer.commit)
        finish()
    producer = AIOKafkaProducer(**producing)
    await producer.start()
    if is_transactional:
        await producer.begin_transaction()
    await repeat_async(lambda: producer.send_and_wait(topic, name.encode()))
    if is_transactional:
        await repeat_async(producer.commit_transaction)
    finish()


say("trying")
{"librdkafka": librdkafka, "kafka-python": kafka_python, "aiokafka": lambda: asyncio.run(aiokafka())}[library]()
