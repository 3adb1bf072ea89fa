"""Reads partitions with gaps. gap-readers.ts describes the arguments and the output.

gap_reader.py aiokafka|kafka-python|confluent-kafka BOOTSTRAP READ...

Each reader goes on until its position is the end offset.
"""

import asyncio
import sys
import time
from concurrent.futures import ThreadPoolExecutor

WAIT_MS = 20
DEADLINE_S = 30
READS_AT_ONCE = 8


class Read:
    def __init__(self, text):
        self.text = text
        self.topic, self.isolation, kind, start, max_bytes, _last, end, *named = text.split(",")
        self.shows_records = bool(named)
        self.partition = int(named[0]) if named else 0
        self.by_time = kind == "time"
        self.start, self.max_bytes, self.end = int(start), int(max_bytes), int(end)
        self.offsets = []
        self.deadline = time.monotonic() + DEADLINE_S

    def take(self, offset, key, value):
        self.offsets.append(f"{offset}:{(key or b'').decode()}:{(value or b'').decode()}" if self.shows_records else offset)

    def goes_on(self, position):
        if position != self.end and time.monotonic() > self.deadline:
            raise TimeoutError(f"{self.text}: stopped at {position}")
        return position != self.end

    def settings(self, bootstrap):
        """Those of aiokafka and kafka-python."""
        return {
            "bootstrap_servers": bootstrap,
            "isolation_level": self.isolation,
            "max_partition_fetch_bytes": self.max_bytes,
            "fetch_max_wait_ms": WAIT_MS,
            "auto_offset_reset": "none",
        }


async def read_aiokafka(bootstrap, read):
    from aiokafka import AIOKafkaConsumer, TopicPartition

    partition = TopicPartition(read.topic, read.partition)
    async with AIOKafkaConsumer(**read.settings(bootstrap)) as consumer:
        consumer.assign([partition])
        consumer.seek(partition, read.start)
        if read.by_time:
            found = (await consumer.offsets_for_times({partition: read.start}))[partition]
            consumer.seek(partition, read.end if found is None else found.offset)
        while read.goes_on(await consumer.position(partition)):
            polled = await consumer.getmany(timeout_ms=WAIT_MS)
            for record in polled.get(partition, []):
                read.take(record.offset, record.key, record.value)


def read_kafka_python(bootstrap, read):
    from kafka import KafkaConsumer, TopicPartition

    partition = TopicPartition(read.topic, read.partition)
    consumer = KafkaConsumer(**read.settings(bootstrap))
    start = read.start
    if read.by_time:
        found = consumer.offsets_for_times({partition: start})[partition]
        start = read.end if found is None else found.offset
    consumer.assign([partition])
    consumer.seek(partition, start)
    while read.goes_on(consumer.position(partition)):
        for record in consumer.poll(timeout_ms=WAIT_MS).get(partition, []):
            read.take(record.offset, record.key, record.value)
    consumer.close()


def read_confluent(bootstrap, read):
    from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "gaps",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "check.crcs": True,
            "auto.offset.reset": "error",
            "isolation.level": read.isolation,
            "max.partition.fetch.bytes": read.max_bytes,
            "fetch.wait.max.ms": WAIT_MS,
        }
    )
    partitions = [TopicPartition(read.topic, read.partition, read.start)]
    consumer.assign(consumer.offsets_for_times(partitions) if read.by_time else partitions)
    position = None
    while read.goes_on(position):
        message = consumer.poll(WAIT_MS / 1000)
        if message is None:
            continue
        if message.error() is None:
            read.take(message.offset(), message.key(), message.value())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            position = message.offset()
        else:
            raise KafkaException(message.error())
    consumer.close()


def main(name, bootstrap, *texts):
    run = {
        "aiokafka": lambda *args: asyncio.run(read_aiokafka(*args)),
        "kafka-python": read_kafka_python,
        "confluent-kafka": read_confluent,
    }[name]

    def read_one(text):
        read = Read(text)
        run(bootstrap, read)
        return f"{text}={','.join(map(str, read.offsets))}"

    with ThreadPoolExecutor(READS_AT_ONCE) as pool:
        for line in pool.map(read_one, texts):
            print(line)


main(*sys.argv[1:])
