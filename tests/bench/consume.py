"""Reads COUNT records from the beginning of a topic with librdkafka and prints `<seconds> <bytes>`.

usage: consume.py BOOTSTRAP TOPIC COUNT [key=value ...]    The last arguments are settings of librdkafka.
"""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

bootstrap, topic, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
settings = {"bootstrap.servers": bootstrap, "group.id": "bench", "enable.auto.commit": False}
settings.update(pair.split("=", 1) for pair in sys.argv[4:])
consumer = Consumer(settings)
partitions = consumer.list_topics(topic, timeout=30).topics[topic].partitions
consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in partitions])
seen = size = 0
start = time.monotonic()
while seen < count:
    messages = consumer.consume(min(10000, count - seen), timeout=30)
    if not messages:
        sys.exit(f"only {seen} of {count} records came")
    seen += len(messages)
    size += sum(len(m.value()) for m in messages)
print(f"{time.monotonic() - start:.3f} {size}")
consumer.close()
