"""A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts): LIBRARY ACTION BOOTSTRAP TOPIC NAME."""

import asyncio
import sys
import time
from contextlib import closing

library, action, bootstrap, topic, name = sys.argv[1:]
is_consumer, is_transactional = action in ("subscribe", "assign"), action == "transact"
common = {"bootstrap_servers": bootstrap, "client_id": "shared"}
consuming = {**common, "group_id": name, "auto_offset_reset": "earliest"}
producing = {**common, "enable_idempotence": True, "transactional_id": name if is_transactional else None}


def say(*words):
    print(*words, flush=True)


def librdkafka():
    from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

    settings = {key.replace("_", "."): value for key, value in (consuming if is_consumer else producing).items() if value is not None}
    if is_consumer:
        with closing(Consumer(settings)) as consumer:
            consumer.assign([TopicPartition(topic, 0)]) if action == "assign" else consumer.subscribe([topic])
            record = consumer.poll()
            if record.error():
                raise KafkaException(record.error())
            say("read")
            consumer.commit(asynchronous=False)
        return
    producer, errors = Producer(settings), []
    if is_transactional:
        producer.init_transactions()
        producer.begin_transaction()
    producer.produce(topic, name.encode(), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])
    if is_transactional:
        producer.commit_transaction()


def kafka_python():
    from kafka import KafkaConsumer, KafkaProducer, TopicPartition

    if is_consumer:
        with closing(KafkaConsumer(**consuming)) as consumer:
            consumer.assign([TopicPartition(topic, 0)]) if action == "assign" else consumer.subscribe([topic])
            next(consumer)
            say("read")
            consumer.commit()
        return
    with closing(KafkaProducer(**producing)) as producer:
        if is_transactional:
            producer.init_transactions()
            producer.begin_transaction()
        producer.send(topic, name.encode()).get()
        if is_transactional:
            producer.commit_transaction()


async def aiokafka():
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

    if is_consumer:
        async with AIOKafkaConsumer(**consuming) as consumer:
            consumer.assign([TopicPartition(topic, 0)]) if action == "assign" else consumer.subscribe([topic])
            await consumer.getone()
            say("read")
            await consumer.commit()
        return
    async with AIOKafkaProducer(**producing) as producer:
        if is_transactional:
            await producer.begin_transaction()
        await producer.send_and_wait(topic, name.encode())
        if is_transactional:
            await producer.commit_transaction()


attempt = {"librdkafka": librdkafka, "kafka-python": kafka_python, "aiokafka": lambda: asyncio.run(aiokafka())}[library]
while True:
    say("trying")
    try:
        attempt()
        break
    except Exception as error:
        say("error", repr(error))
        time.sleep(1)
say("done")
