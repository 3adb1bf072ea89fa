"""The serializers and the registry client of confluent-kafka. It answers each line of JSON with one. clients.ts describes the commands."""
import base64
import enum
import json
import sys

import attrs
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, ServerConfig, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory


def connect(command):
    login = {"basic.auth.user.info": command["login"]} if command.get("login") else {}
    return SchemaRegistryClient({"url": command["registry"], **login})


def to_kafka_settings(command):
    return {"bootstrap.servers": command["bootstrap"], **command.get("kafka", {})}


def clear_json_names(messages):
    for message in messages:
        clear_json_names(message.nested_type)
        for field in message.field:
            field.ClearField("json_name")


def load_message_class(command):
    """What protoc's generated module would hold. That has no JSON names, unlike the descriptor that JavaScript sends."""
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(command["descriptors"])).file:
        clear_json_names(file.message_type)
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(command["message"]))


def write(command):
    client = connect(command)
    mode = command["mode"]
    conf = {"auto.register.schemas": mode == "register", "use.latest.version": mode == "latest", "normalize.schemas": command["normalize"]}
    if command["header"]:
        conf["schema.id.serializer"] = header_schema_id_serializer
    schema = Schema.from_dict(command["schema"])
    values = command["values"]
    if schema.schema_type == "PROTOBUF":
        message_class = load_message_class(command)
        values = [json_format.ParseDict(value, message_class()) for value in values]
        serialize = ProtobufSerializer(message_class, client, conf)
    elif schema.schema_type == "JSON":
        serialize = JSONSerializer(schema, client, conf=conf)
    else:
        serialize = AvroSerializer(client, schema, conf=conf)
    contexts = [SerializationContext(command["topic"], MessageField.VALUE, []) for _ in values]
    payloads = [serialize(value, context) for value, context in zip(values, contexts)]
    producer = Producer(to_kafka_settings(command))
    errors = []
    for payload, context in zip(payloads, contexts):
        producer.produce(command["topic"], payload, headers=context.headers, on_delivery=lambda error, _: errors.append(error))
    if producer.flush(30) > 0 or any(errors):
        raise RuntimeError(f"not delivered: {errors}")


def read(command):
    client = connect(command)
    if command["type"] == "PROTOBUF":
        to_message = ProtobufDeserializer(load_message_class(command), schema_registry_client=client)

        def deserialize(payload, context):
            return json_format.MessageToDict(to_message(payload, context), preserving_proto_field_name=True)
    elif command["type"] == "JSON":
        deserialize = JSONDeserializer(None, schema_registry_client=client)
    else:
        deserialize = AvroDeserializer(client)
    consumer = Consumer({**to_kafka_settings(command), "group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    try:
        consumer.assign([TopicPartition(command["topic"], 0, 0)])
        records = consumer.consume(command["count"], 30)
    finally:
        consumer.close()
    return [deserialize(each.value(), SerializationContext(command["topic"], MessageField.VALUE, each.headers())) for each in records]


def call(command):
    def to_argument(value):
        if isinstance(value, dict) and "schema" in value:
            return Schema.from_dict(value)
        return ServerConfig.from_dict(value) if isinstance(value, dict) and "compatibility" in value else value

    with connect(command) as client:
        return getattr(client, command["method"])(*map(to_argument, command["args"]))


def show(value):
    if isinstance(value, enum.Enum):
        return value.value
    return value.to_dict() if hasattr(value, "to_dict") else attrs.asdict(value)


for line in sys.stdin:
    command = json.loads(line)
    try:
        answer = {"result": {"write": write, "read": read, "call": call}[command["name"]](command)}
    except Exception as error:
        answer = {"error": repr(error) + str(error), "status": getattr(error, "http_status_code", 0), "code": getattr(error, "error_code", 0)}
    print(json.dumps(answer, default=show), flush=True)
