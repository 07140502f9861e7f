"""Writes change records shaped like Debezium's, or checks two that the console resent: BOOTSTRAP URL write|read."""

import json
import sys
from decimal import Decimal
from uuid import UUID

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

TOPIC, RECORDS, WANTED = "shop.orders", 100_000, 61_250
HEADERS = [("__debezium.context.connectorLogicalName", b"shop"), ("trace", b"\xff\x00\x01")]


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": it} for key, it in fields.items()]}


ROW = record(
    "Value",
    id="long",
    city=["null", "string"],
    total=["null", {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}],
    weight=["null", record("io.debezium.data.VariableScaleDecimal", scale="int", value="bytes")],
    due={"type": "int", "connect.name": "io.debezium.time.Date"},
    created={"type": "long", "connect.name": "io.debezium.time.MicroTimestamp"},
    token={"type": "string", "logicalType": "uuid"},
)
ENVELOPE = record("shop.orders.Envelope", before=["null", ROW], after=["null", "Value"], op="string", ts_ns="long")

bootstrap, url, step = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})
keys, values = (AvroSerializer(registry, json.dumps(it)) for it in (record("Key", id="long"), ENVELOPE))


def change(number):
    after = {
        "id": 2**53 + 1 + number,
        "city": ["Oslo", None, "Tromsø"][number % 3],
        "total": Decimal(number).scaleb(-2),
        "weight": {"scale": 3, "value": b"\x04\xe2"},
        "due": 19_844,
        "created": 1_714_521_600_000_000 + number,
        "token": UUID(int=number, version=4),
    }
    return {"before": None, "after": after, "op": "c", "ts_ns": 1_714_521_600_000_000_001}


def serialize(value):
    key = keys({"id": value["after"]["id"]}, SerializationContext(TOPIC, MessageField.KEY))
    return values(value, SerializationContext(TOPIC, MessageField.VALUE)), key


if step == "write":
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "batch.num.messages": 500})
    for number in range(RECORDS):
        producer.produce(TOPIC, *serialize(change(number)), headers=HEADERS)
        producer.poll(0)
    assert producer.flush(120) == 0
else:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "reader", "enable.auto.commit": False})
    consumer.assign([TopicPartition("retries", 0, 0)])
    for resent in consumer.consume(2, 60):
        read = AvroDeserializer(registry)(resent.value(), SerializationContext("retries", MessageField.VALUE))
        expected = change(WANTED)
        expected["after"]["total"] = read["after"]["total"]
        assert read == expected, read
        assert (resent.value(), resent.key(), resent.headers()) == (*serialize(expected), HEADERS)
        print(read["after"]["total"])
    consumer.close()
