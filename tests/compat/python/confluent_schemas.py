"""Writes and reads records in all three formats with Confluent's serializers: BOOTSTRAP URL URL."""

import json
import sys

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2

bootstrap, writing_url, reading_url = sys.argv[1:]
writing, reading = (SchemaRegistryClient({"url": url}) for url in (writing_url, reading_url))


def avro_order(*fields):
    return json.dumps({"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}, *fields]})


def protobuf_order():
    """A message from a file that refers to another file, and to a well-known type."""
    field, pool = descriptor_pb2.FieldDescriptorProto, descriptor_pool.Default()
    item = descriptor_pb2.FileDescriptorProto(name="item.proto", package="shop", syntax="proto3")
    item.message_type.add(name="Item").field.add(name="name", number=1, type=field.TYPE_STRING, label=1)
    order = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3")
    order.dependency.extend(["item.proto", timestamp_pb2.DESCRIPTOR.name])
    order.message_type.add(name="First")
    fields = order.message_type.add(name="Order").field
    for number, (name, type_name) in enumerate([("item", ".shop.Item"), ("at", ".google.protobuf.Timestamp")], 1):
        fields.add(name=name, number=number, type=field.TYPE_MESSAGE, type_name=type_name, label=1)
    pool.Add(item)
    pool.Add(order)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


Order = protobuf_order()
JSON_ORDER = json.dumps({"title": "Order", "type": "object", "properties": {"item": {"type": "string"}}})
IN_HEADER = {"schema.id.serializer": header_schema_id_serializer}
CASES = {
    "avro": (AvroSerializer(writing, avro_order()), AvroDeserializer(reading), {"item": "Käse"}),
    "guid": (AvroSerializer(writing, avro_order(), conf=IN_HEADER), AvroDeserializer(reading), {"item": "coffee"}),
    "json": (JSONSerializer(JSON_ORDER, writing), JSONDeserializer(None, None, reading), {"item": "Käse"}),
    "protobuf": (
        ProtobufSerializer(Order, writing),
        ProtobufDeserializer(Order, None, reading),
        Order(item={"name": "Käse"}, at={"seconds": 7}),
    ),
}

producer = Producer({"bootstrap.servers": bootstrap})
for topic, (serialize, _, value) in CASES.items():
    headers = []
    data = serialize(value, SerializationContext(topic, MessageField.VALUE, headers))
    assert len(headers) == (topic == "guid"), headers
    producer.produce(topic, data, headers=headers)
assert producer.flush(60) == 0

consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "reader", "auto.offset.reset": "earliest"})
consumer.subscribe(list(CASES))
records = consumer.consume(len(CASES), 60)
assert sorted(record.topic() for record in records) == sorted(CASES), records
for record in records:
    _, deserialize, value = CASES[record.topic()]
    read = deserialize(record.value(), SerializationContext(record.topic(), MessageField.VALUE, record.headers()))
    assert read == value, (read, value)
consumer.close()

try:
    breaking = AvroSerializer(writing, avro_order({"name": "count", "type": "int"}))
    breaking({"item": "tea", "count": 1}, SerializationContext("avro", MessageField.VALUE))
except SchemaRegistryError as refusal:
    print(refusal.http_status_code, refusal.error_message)
print(*sorted(reading.get_subjects()))
