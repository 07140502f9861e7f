"""Two consumers that never commit: one hangs on its first record, and one has started at the end of the topic."""

import sys

from confluent_kafka import Consumer


def start(group: str, reset: str) -> Consumer:
    settings: dict[str, str | bool] = {"bootstrap.servers": sys.argv[1], "group.id": group, "client.id": group}
    consumer = Consumer(settings | {"auto.offset.reset": reset, "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    return consumer


hung, idle = start("hung", "earliest"), start("idle", "latest")
while hung.poll(0.1) is None:
    pass
while not idle.assignment():
    idle.poll(0.1)
print("ready", flush=True)
sys.stdin.read()
