"""Writes and reads as fast as the broker allows, with librdkafka. Prints the bytes a second of both.

usage: throttled.py BOOTSTRAP TOPIC
The first seconds are left out, because a client that was idle may use a whole window's quota at once. A client that
wants more than its quota gets it in bursts, one for each window of 11 s, so the measurement lasts 16 windows.
"""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

BEGIN, END = 15, 191
VALUE = bytes(1024)

bootstrap, topic = sys.argv[1], sys.argv[2]
start = time.monotonic()
written = read = 0


def is_measured() -> bool:
    return BEGIN <= time.monotonic() - start < END


def delivered(error: KafkaError | None, _message: Message) -> None:
    global written
    if error is not None:
        sys.exit(f"a record was not written: {error}")
    if is_measured():
        written += len(VALUE)


producer = Producer({"bootstrap.servers": bootstrap, "batch.size": 131072})
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "bench", "enable.auto.commit": False})
consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
while time.monotonic() - start < END:
    while len(producer) < 10000:
        producer.produce(topic, VALUE, on_delivery=delivered)
    producer.poll(0)
    records = consumer.consume(10000, timeout=0.01)
    if is_measured():
        read += sum(len(record.value() or b"") for record in records)
consumer.close()
print(written / (END - BEGIN), read / (END - BEGIN))
