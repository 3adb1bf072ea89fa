"""Makes common mistakes with librdkafka, each under a client id of its own, and prints the error that each client has seen as JSON.

    mistakes.py PLAIN_ADDRESS TLS_ADDRESS USER PASSWORD

The first address is a SASL_PLAINTEXT listener. `mistakes.ts` has the topics and permissions that this program needs. The client ids say
nothing about the mistakes, so that a reader cannot guess them.
"""
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

address, tls_address, user, password = sys.argv[1:]
DEADLINE_S = 40


def settings(client_id, more={}):
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": password}
    return {"bootstrap.servers": address, "client.id": client_id, "log_level": 0, **login, **more}


def send(producer, topic, value=b"fine", key=b"key"):
    errors = []
    producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
    producer.flush(DEADLINE_S)
    return errors[0] and errors[0].name()


def produce(client_id, topic, value=b"fine", key=b"key", more={}):
    return send(Producer(settings(client_id, more)), topic, value, key)


def connect(client_id, more):
    errors = []
    producer = Producer(settings(client_id, {**more, "error_cb": errors.append}))
    producer.produce("orders", b"never sent")
    deadline = time.monotonic() + DEADLINE_S
    while not errors and time.monotonic() < deadline:
        producer.poll(0.1)
    producer.purge()
    return errors[0].name()


def consume(client_id, offset):
    consumer = Consumer(settings(client_id, {"group.id": client_id, "auto.offset.reset": "error", "client.rack": "zone-b"}))
    consumer.assign([TopicPartition("orders", 0, offset)])
    error = consumer.poll(DEADLINE_S).error()
    consumer.close()
    return error and error.name()


def share_transactional_id():
    first, second = (Producer(settings(client_id, {"transactional.id": "ledger"})) for client_id in ("golf", "hotel"))
    first.init_transactions(DEADLINE_S)
    second.init_transactions(DEADLINE_S)
    try:
        first.begin_transaction()
        first.produce("orders", b"late")
        first.commit_transaction(DEADLINE_S)
    except KafkaException as failure:
        return failure.args[0].name()


def exceed_quota():
    throttles = []
    producer = Producer(settings("india", {"throttle_cb": throttles.append}))
    for _ in range(12):
        producer.produce("events", bytes(10_000))
    producer.flush(DEADLINE_S)
    producer.poll(0)
    return "THROTTLED" if throttles else None


def work_well():
    producer = Producer(settings("kilo", {"enable.idempotence": True}))
    errors = [send(producer, "orders") for _ in range(100)]
    return next(filter(None, errors), None) or consume("kilo", 0)


def create_producers():
    with ThreadPoolExecutor(25) as pool:
        return next(filter(None, pool.map(lambda _: produce("lima", "events", more={"enable.idempotence": True}), range(25))), None)


def misspell_topic():
    return produce("delta", "ordres", more={"topic.metadata.propagation.max.ms": 0, "allow.auto.create.topics": False})


CLIENTS = {
    "alfa": lambda: produce("alfa", "orders", bytes(300_000)),
    "bravo": lambda: produce("bravo", "profiles", key=None),
    "charlie": lambda: connect("charlie", {"sasl.password": "not the password"}),
    "delta": misspell_topic,
    "echo": lambda: produce("echo", "salaries"),
    "foxtrot": lambda: connect("foxtrot", {"bootstrap.servers": tls_address}),
    "golf": share_transactional_id,
    "india": exceed_quota,
    "juliett": lambda: consume("juliett", 1_000_000),
    "kilo": work_well,
    "lima": create_producers,
    "mike": lambda: produce("mike", "payments", b'{"amount": "private words"}'),
}

with ThreadPoolExecutor(len(CLIENTS)) as pool:
    print(json.dumps(dict(zip(CLIENTS, pool.map(lambda run: run(), CLIENTS.values())))))
