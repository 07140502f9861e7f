"""Consumers with librdkafka's default settings that follow the end of every partition of a topic.

usage: tail.py BOOTSTRAP TOPIC PARTITIONS CONSUMERS
For each line of its input, writes 200 records of 300 bytes within a second, to the partitions in turn. Once every
consumer has them, prints the number of deliveries.
"""

import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

RECORDS = 200
TIMEOUT_S = 60


def start_consumer(bootstrap: str, topic: str, partitions: int) -> Consumer:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "tail", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
    return consumer


def receive(consumer: Consumer) -> int:
    messages = consumer.consume(RECORDS, TIMEOUT_S)
    if len(messages) != RECORDS or any(message.error() for message in messages):
        sys.exit(f"a consumer has not received all {RECORDS} records")
    return len(messages)


def main() -> None:
    bootstrap, topic, partitions = sys.argv[1], sys.argv[2], int(sys.argv[3])
    consumers = [start_consumer(bootstrap, topic, partitions) for _ in range(int(sys.argv[4]))]
    producer = Producer({"bootstrap.servers": bootstrap, "linger.ms": 0})
    for block, _ in enumerate(sys.stdin):
        began = time.monotonic()
        for number in range(RECORDS):
            time.sleep(max(0.0, began + number / RECORDS - time.monotonic()))
            producer.produce(topic, b"x" * 300, partition=(block * RECORDS + number) % partitions)
        producer.flush(TIMEOUT_S)
        print(sum(receive(consumer) for consumer in consumers), flush=True)


if __name__ == "__main__":
    main()
