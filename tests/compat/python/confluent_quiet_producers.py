"""Stops broker 3 beside producers that have not written yet, and prints the brokers that disconnected them.

usage: confluent_quiet_producers.py BOOTSTRAP TOPIC PID_OF_NODE_1 PID_OF_NODE_2 PID_OF_NODE_3
"""

import json
import os
import signal
import sys
import time
from collections.abc import Callable

from confluent_kafka import Producer

# A broker that closes connections after another one's exit does so within two seconds.
OBSERVATION_S = 4

bootstrap, topic, *process_ids = sys.argv[1:]
connected: set[tuple[str, int]] = set()
disconnected: set[int] = set()


def on_statistics(text: str) -> None:
    statistics = json.loads(text)
    for broker in statistics["brokers"].values():
        if broker["source"] == "learned":
            if broker["state"] == "UP":
                connected.add((statistics["name"], broker["nodeid"]))
            if broker["disconnects"]:
                disconnected.add(broker["nodeid"])


def poll_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"connected: {connected}, disconnected: {disconnected}"
        for producer in producers:
            producer.poll(0.01)


settings = {"enable.sparse.connections": False, "statistics.interval.ms": 100, "stats_cb": on_statistics}
producers = [Producer({"bootstrap.servers": bootstrap, **settings}) for _ in range(5)]
poll_until(lambda: len(connected) == 3 * len(producers))
os.kill(int(process_ids[2]), signal.SIGTERM)
poll_until(lambda: 3 in disconnected)
observed_until = time.monotonic() + OBSERVATION_S
poll_until(lambda: time.monotonic() > observed_until)
print("disconnected from:", sorted(disconnected))
for producer in producers:
    producer.produce(topic, b"first")
assert not any(producer.flush(60) for producer in producers), "a producer cannot write"
