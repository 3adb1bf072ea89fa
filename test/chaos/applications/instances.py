"""Runs instances of applications with librdkafka, each in a thread. application.ts describes the lines and the behaviours."""
import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition


class Instance:
    def __init__(self, name, words):
        self.name = name
        pairs = [word.split("=", 1) for word in words]
        self.behaviour = {key[1:]: value for key, value in pairs if key.startswith("@")}
        self.settings = {key: value for key, value in pairs if not key.startswith("@")}
        self.settings.update({"log_level": 0, "error_cb": lambda error: self.say("error", error.name())})
        self.stop = threading.Event()
        # Partition -> the offset to commit.
        self.done = {}

    def run(self):
        try:
            self.say("started")
            {"consumer": self.consume, "producer": self.produce}[self.behaviour["role"]]()
        except Exception as error:
            self.say("error", repr(error))
        self.say("ended")

    def say(self, event, detail=""):
        os.write(1, f"{self.name}\t{event}\t{' '.join(str(detail).split())}\n".encode())

    def seconds(self, name, fallback_ms=0):
        return int(self.behaviour.get(name, fallback_ms)) / 1000

    def consume(self):
        consumer = Consumer(self.settings)
        try:
            self.subscribe(consumer)
            commit_at, batches = 0, 0
            while not self.stop.is_set():
                batch = self.poll(consumer)
                if batch and batches > 0:
                    self.wait(consumer, self.seconds("workMs"))
                batch = self.take_due(consumer, batch)
                batches += bool(batch)
                is_poisoned = self.process(consumer, batch)
                if time.time() >= commit_at and self.commit(consumer):
                    commit_at = time.time() + self.seconds("commitMs")
                if is_poisoned and self.behaviour["onPoison"] == "exit":
                    return
            self.commit(consumer)
        finally:
            consumer.close()

    def subscribe(self, consumer):
        topic = self.behaviour["topic"]
        if "assigns" in self.behaviour:
            consumer.assign([TopicPartition(topic, index) for index in consumer.list_topics(topic, 60).topics[topic].partitions])
            return

        def on_assign(_, partitions):
            for each in partitions:
                self.say("assigned", each.partition)

        def on_lost(*_):
            self.say("lost")
            self.done.clear()

        consumer.subscribe([topic], on_assign=on_assign, on_revoke=lambda *_: self.commit(consumer), on_lost=on_lost)

    def poll(self, consumer):
        messages = consumer.consume(500, 1)
        if messages and "batchMs" in self.behaviour:
            messages += consumer.consume(5000, self.seconds("batchMs"))
        for error in filter(None, (message.error() for message in messages)):
            if error.fatal() or error.code() == KafkaError._FATAL:
                raise KafkaException(error)
            self.say("error", error.name())
        return sorted((message for message in messages if not message.error()), key=lambda message: message.partition())

    def wait(self, consumer, seconds):
        end = time.time() + seconds
        if self.behaviour.get("waits") != "pause":
            self.stop.wait(seconds)
            return
        consumer.pause(consumer.assignment())
        while time.time() < end and not self.stop.is_set():
            consumer.poll(1)
        consumer.resume(consumer.assignment())

    def take_due(self, consumer, batch):
        """Returns the records that have waited for their delay, and goes back to the first other one. The topic has one partition."""
        if "delayMs" not in self.behaviour:
            return batch
        for index, record in enumerate(batch):
            early = record.timestamp()[1] / 1000 + self.seconds("delayMs") - time.time()
            if early > 0:
                if index == 0:
                    self.wait(consumer, min(early, 5) if self.behaviour.get("waits") == "seek" else early)
                consumer.seek(TopicPartition(record.topic(), record.partition(), record.offset()))
                return batch[:index]
        return batch

    def process(self, consumer, batch):
        """True if a record cannot be processed. Such a record is in the last partition, so the rest of the batch is behind it."""
        for record in batch:
            place = f"{record.partition()} {record.offset()}"
            if "onPoison" in self.behaviour and not record.value().startswith(b"{"):
                self.say("poison", place)
                if self.behaviour["onPoison"] == "seek":
                    consumer.seek(TopicPartition(record.topic(), record.partition(), record.offset()))
                return True
            self.say("read", place)
            self.done[record.partition()] = record.offset() + (0 if self.behaviour.get("commits") == "last" else 1)
        return False

    def commit(self, consumer):
        offsets = [TopicPartition(self.behaviour["topic"], *pair) for pair in self.done.items()]
        self.done.clear()
        if not offsets or "commits" not in self.behaviour:
            return False
        try:
            for each in consumer.commit(offsets=offsets, asynchronous=False):
                self.say("committed", f"{each.partition} {each.offset}")
        except KafkaException as error:
            self.say("error", error.args[0].name())
            return False
        return True

    def produce(self):
        producer = Producer(self.settings)
        is_transactional = "transactional.id" in self.settings
        if is_transactional:
            producer.init_transactions(60)
        sent = 0
        while True:
            if is_transactional:
                producer.begin_transaction()
            for _ in range(int(self.behaviour.get("records", 1))):
                self.send(producer, sent)
                sent += 1
            producer.flush(60)
            if is_transactional:
                self.stop.wait(self.seconds("workMs"))
                producer.commit_transaction(60)
                self.say("committed")
            if self.stop.wait(self.seconds("everyMs", 1000)):
                break
        producer.flush(10)

    def send(self, producer, number):
        keys = self.behaviour.get("keys")
        key = None if keys is None else "unknown" if keys == "one" and number % 50 != 0 else f"customer-{number % 997}"
        timestamp = int(time.time()) if self.behaviour.get("timestamps") == "seconds" else 0

        def on_delivery(error, record):
            self.say(*(("error", error.name()) if error else ("wrote", record.partition())))

        producer.produce(self.behaviour["topic"], f'{{"number":{number}}}', key, timestamp=timestamp, on_delivery=on_delivery)


running = {}
for line in sys.stdin:
    verb, name, *words = line.rstrip("\n").split("\t")
    if verb == "stop":
        running.pop(name).stop.set()
    else:
        running[name] = Instance(name, words)
        threading.Thread(target=running[name].run).start()
os._exit(0)
