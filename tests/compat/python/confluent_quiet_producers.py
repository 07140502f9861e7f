"""Stops broker 3 beside producers that have not written yet, and prints the other brokers that disconnected them.

usage: confluent_quiet_producers.py BOOTSTRAP TOPIC PID_OF_NODE_1 PID_OF_NODE_2 PID_OF_NODE_3
"""

import os
import signal
import sys
import time

from confluent_kafka import KafkaError, Producer

# Brokers that close connections after another one's exit do so within a few seconds.
OBSERVATION_S = 5

bootstrap, topic, *process_ids = sys.argv[1:]
survivors = bootstrap.split(",")[:2]
errors: list[KafkaError] = []
producers = [Producer({"bootstrap.servers": address, "error_cb": errors.append}) for address in survivors * 5]
for producer in producers:
    producer.list_topics(timeout=60)
os.kill(int(process_ids[2]), signal.SIGTERM)
deadline = time.monotonic() + OBSERVATION_S
while time.monotonic() < deadline:
    for producer in producers:
        producer.poll(0.01)
print("disconnected from:", [address for address in survivors if any(address in error.str() for error in errors)])
for producer in producers:
    producer.produce(topic, b"first")
assert not any(producer.flush(60) for producer in producers), "a producer cannot write"
