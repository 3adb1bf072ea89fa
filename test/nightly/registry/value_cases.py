"""Prints whole, cut and altered payloads as JSON, each with whether the format's own library reads it.

    value_cases.py TYPE SCHEMA ORDERS

For Protobuf, SCHEMA is a FileDescriptorProto in base64.
"""

import base64
import io
import json
import random
import sys

import fastavro
import jsonschema
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

kind, schema, orders = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
prefix = b""

if kind == "AVRO":
    parsed = fastavro.parse_schema(json.loads(schema))

    def write(order):
        out = io.BytesIO()
        fastavro.schemaless_writer(out, parsed, order)
        return out.getvalue()

    def read(data):
        fastavro.schemaless_reader(io.BytesIO(data), parsed)

elif kind == "PROTOBUF":
    file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(schema))
    file.name = "order.proto"
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    Order = message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))
    prefix = b"\0"

    def write(order):
        return json_format.ParseDict({**order, "codes": [-1, 300]}, Order()).SerializeToString(deterministic=True)

    read = Order.FromString

else:
    validator = jsonschema.Draft7Validator(json.loads(schema))

    def write(order):
        return json.dumps(order, ensure_ascii=False).encode()

    def read(data):
        validator.validate(json.loads(data.decode()))


def describe(data, is_whole):
    try:
        read(data)
        is_readable = True
    except Exception:
        is_readable = False
    return {"payload": base64.b64encode(prefix + data).decode(), "isWhole": is_whole, "isReadable": is_readable}


dice = random.Random(1)
cases = []
for order in orders:
    whole = write(order)
    cases.append(describe(whole, True))
    for _ in range(10):
        at = dice.randrange(len(whole))
        byte = bytes([dice.randrange(256)])
        for damaged in (whole[:at], whole[:at] + byte + whole[at + 1 :], whole[:at] + byte + whole[at:]):
            cases.append(describe(damaged, False))
print(json.dumps(cases))
