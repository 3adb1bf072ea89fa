"""An idempotent producer writes 0, 1, 2, ... as JSON until its input ends, and prints how many it has sent and its errors.

    numbered_producer.py BOOTSTRAP TOPIC PARTITIONS
"""

import json
import select
import sys

from confluent_kafka import Producer

bootstrap, topic, partitions = sys.argv[1:]
settings = {"enable.idempotence": True, "linger.ms": 0, "retry.backoff.ms": 20, "retry.backoff.max.ms": 50, "log_level": 0}
producer = Producer({"bootstrap.servers": bootstrap, **settings})
errors = []
sent = 0
while not select.select([sys.stdin], [], [], 0.002)[0]:
    producer.produce(topic, str(sent), partition=sent % int(partitions), on_delivery=lambda error, _: error and errors.append(str(error)))
    producer.poll(0)
    sent += 1
undelivered = producer.flush(60)
print(json.dumps({"sent": sent, "undelivered": undelivered, "errors": errors[:5]}))
