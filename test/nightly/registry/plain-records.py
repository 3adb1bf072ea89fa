"""Writes the records of plain-records.test.ts with Google's protobuf and fastavro. Arguments: the broker, and the Avro schema."""
import io
import json
import sys

import fastavro
from confluent_kafka import Producer
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

Field = descriptor_pb2.FieldDescriptorProto
file = descriptor_pb2.FileDescriptorProto(name="shop.proto", package="shop", syntax="proto3")
MESSAGES = {
    "Key": [("id", Field.TYPE_INT64)],
    "Order": [("id", Field.TYPE_INT64), ("city", Field.TYPE_STRING), ("old", Field.TYPE_BOOL)],
}
for name, fields in MESSAGES.items():
    message = file.message_type.add(name=name)
    for number, (field, kind) in enumerate(fields, 1):
        message.field.add(name=field, number=number, type=kind, label=Field.LABEL_OPTIONAL)
pool = descriptor_pool.DescriptorPool()
pool.Add(file)
Key, Order = (message_factory.GetMessageClass(pool.FindMessageTypeByName(f"shop.{name}")) for name in MESSAGES)


def avro(**record):
    output = io.BytesIO()
    fastavro.schemaless_writer(output, json.loads(sys.argv[2]), record)
    return output.getvalue()


producer = Producer({"bootstrap.servers": sys.argv[1]})
# Schema 1 is that of orders-value, and Order is its second message.
framed = b"\0\0\0\0\1\2\2" + Order(id=4, city="Chur").SerializeToString()
orders = [Order(id=2**53 + 1, city="Zürich"), Order(id=2, city="Basel", old=True), Order()]
for topic in ("orders", "wrong"):
    for number, value in enumerate([*(order.SerializeToString() for order in orders), framed], 1):
        producer.produce(topic, key=Key(id=number).SerializeToString(), value=value)
# The first two begin as an id and a GUID do. The third has the id of visits-value, and the last has a byte too many.
for value in (avro(n=0, page="", note="x" * 5), avro(n=-1, page="p" * 20, note=None), b"\0\0\0\0\3" + avro(n=3, page="c", note=None), avro(n=4, page="d", note=None) + b"!"):
    producer.produce("visits", value=value)
sys.exit(producer.flush(30))
