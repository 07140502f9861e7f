"""Commits an offset in a transaction, stops the group's coordinator, and does it again once Metadata omits that broker.

usage: confluent_send_offsets.py BOOTSTRAP TOPIC PID_OF_NODE_1 PID_OF_NODE_2 ...
"""

import os
import signal
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

# A producer that waits for a discarded broker may never exit.
signal.alarm(120)
bootstrap, topic, *process_ids = sys.argv[1:]
settings = {"bootstrap.servers": bootstrap}
consumer = Consumer({**settings, "group.id": "pipeline"})
producer = Producer({**settings, "transactional.id": "pipeline"})


def commit(offset: int) -> None:
    producer.begin_transaction()
    # With a connection to each broker, none opens later, which would end the client's wait by chance.
    for partition in range(len(process_ids)):
        producer.produce(topic, b"", partition=partition)
    producer.flush(60)
    producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata(), 40)
    producer.commit_transaction(60)


producer.init_transactions(60)
commit(1)
admin = AdminClient(settings)
coordinator = admin.describe_consumer_groups(["pipeline"])["pipeline"].result().coordinator.id
os.kill(int(process_ids[coordinator - 1]), signal.SIGTERM)
time.sleep(1)
while coordinator in producer.list_topics(timeout=60).brokers:
    time.sleep(0.1)
commit(2)
print(consumer.committed([TopicPartition(topic, 0)], 60)[0].offset)
