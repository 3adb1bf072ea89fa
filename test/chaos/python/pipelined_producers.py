"""An idempotent and a transactional producer on librdkafka in each zone. Each has several small batches of a partition in flight.

pipelined_producers.py BOOTSTRAP ZONE,ZONE,... PARTITIONS INTERVAL_MS

The producer KIND-ZONE writes to the topic KIND. In every interval it sends the record "NAME NUMBER" to each partition that has room.
After an aborted transaction it sends the same numbers again. The producers finish when stdin ends.
The program prints these lines:

  acked NAME PARTITION MADE_MS   a record was acknowledged. The time is that of the wall clock.
  aborted NAME TEXT              a transaction had to be aborted
  error NAME TEXT                any other error has reached the application
  log NAME TEXT                  a line of librdkafka's debug log
  finished NAME COUNT,COUNT,...  each partition must have the numbers below its count
"""

import logging
import os
import sys
import threading
import time

from confluent_kafka import KafkaException, Producer

BOOTSTRAP, ZONES, PARTITIONS, INTERVAL_MS = sys.argv[1:5]
INTERVALS_PER_TRANSACTION = 25
# librdkafka has at most five batches of a partition in flight. Its thread spins while a further one waits.
MAX_OPEN_RECORDS = 5
# No timeout of the client may end a batch or a transaction, because the client would then have to raise its epoch.
PATIENCE_S = 300
SETTINGS = {
    "bootstrap.servers": BOOTSTRAP,
    "enable.idempotence": True,
    "linger.ms": 20,
    "message.timeout.ms": PATIENCE_S * 1000,
    "reconnect.backoff.max.ms": 500,
    "retry.backoff.max.ms": 300,
    "debug": "eos",
}
ended = threading.Event()


def say(*words):
    os.write(1, (" ".join(map(str, words)).replace("\n", " ") + "\n").encode())


def insist(end_transaction):
    """After OUT_OF_ORDER_SEQUENCE_NUMBER, a commit or an abort can wait in vain for records that only the next call purges."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return end_transaction(2)
        except KafkaException as error:
            if not error.args[0].retriable() or time.monotonic() > deadline:
                raise


class Writer(logging.Handler):
    def __init__(self, kind, zone):
        super().__init__()
        self.topic, self.title = kind, f"{kind}-{zone}"
        # By partition: the next number, and the records without an outcome.
        self.counts, self.open = [0] * int(PARTITIONS), [0] * int(PARTITIONS)
        logger = logging.Logger(self.title)
        logger.addHandler(self)
        own = {"transactional.id": self.title, "transaction.timeout.ms": PATIENCE_S * 1000} if kind == "transactional" else {}
        self.producer = Producer(SETTINGS | own | {"client.id": f"zone={zone},{kind}", "logger": logger})

    def emit(self, record):
        say("log", self.title, record.getMessage())

    def report(self, error, message):
        self.open[message.partition()] -= 1
        if error is None:
            say("acked", self.title, message.partition(), message.timestamp()[1])
        elif self.topic == "idempotent":
            # A failed record of a transaction is reported by the commit.
            say("error", self.title, error)

    def write_interval(self):
        for partition, number in enumerate(self.counts):
            if self.open[partition] < MAX_OPEN_RECORDS:
                self.producer.produce(self.topic, f"{self.title} {number}", partition=partition, on_delivery=self.report)
                self.counts[partition] += 1
                self.open[partition] += 1
        time.sleep(int(INTERVAL_MS) / 1000)
        self.producer.poll(0)

    def write_transaction(self):
        first = list(self.counts)
        self.producer.begin_transaction()
        try:
            try:
                for _ in range(INTERVALS_PER_TRANSACTION):
                    self.write_interval()
            except KafkaException as error:
                # The commit says whether this error can be aborted.
                say("log", self.title, error)
            insist(self.producer.commit_transaction)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            say("aborted", self.title, error)
            insist(self.producer.abort_transaction)
            self.counts = first

    def run(self):
        try:
            if self.topic == "transactional":
                self.producer.init_transactions(PATIENCE_S)
            write = self.write_transaction if self.topic == "transactional" else self.write_interval
            while not ended.is_set():
                write()
            self.producer.flush(PATIENCE_S)
            say("finished", self.title, ",".join(map(str, self.counts)))
        except Exception as error:
            say("error", self.title, error)
            os._exit(1)


threads = [threading.Thread(target=Writer(kind, zone).run) for kind in ("idempotent", "transactional") for zone in ZONES.split(",")]
for thread in threads:
    thread.start()
sys.stdin.read()
ended.set()
for thread in threads:
    thread.join()
os._exit(0)
