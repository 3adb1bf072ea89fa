"""reader.py BOOTSTRAP REGISTRY USER TOPIC PROTOCOL: librdkafka with Confluent's deserializer. It prints as SharedReaders.java does."""
import json
import sys

from confluent_kafka import Consumer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

bootstrap, registry, user, topic, protocol = sys.argv[1:]
name = f"librdkafka-{protocol}"
deserialize = AvroDeserializer(SchemaRegistryClient({"url": registry, "basic.auth.user.info": f"{user}:{user}"}))
login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": user}
group = {"group.id": name, "client.id": name, "group.protocol": protocol, "auto.offset.reset": "earliest"}
consumer = Consumer({"bootstrap.servers": bootstrap, **login, **group})
consumer.subscribe([topic])
while True:
    record = consumer.poll(0.2)
    if record is not None and record.error():
        print(name, "failed", record.error(), flush=True)
    elif record is not None:
        value = deserialize(record.value(), SerializationContext(record.topic(), MessageField.VALUE))
        print(name, "read", json.dumps(value), flush=True)
