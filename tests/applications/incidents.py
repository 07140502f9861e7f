"""Misbehaves as applications do, until it is killed. Incidents.java does the same with Java's clients.

usage: incidents.py BOOTSTRAP ROLE TOPIC [KEY=VALUE]...
The settings are the client's. The roles are the functions below. Each prints `ready` when it has done its part.
"""

import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient

Settings = dict[str, Any]


def ready() -> None:
    print("ready", flush=True)


def consume(topic: str, settings: Settings, handler_seconds: float = 0) -> None:
    consumer = Consumer({"auto.offset.reset": "earliest", **settings})
    consumer.subscribe([topic], on_assign=lambda _consumer, _partitions: ready())
    while True:
        try:
            message = consumer.poll(0.1)
        except KafkaException:
            threading.Event().wait()
        if message is not None and message.error() is None:
            time.sleep(handler_seconds)


def slow(topic: str, settings: Settings) -> None:
    consume(topic, settings, int(settings["max.poll.interval.ms"]) / 1000 + 1.5)


def deploy(topic: str, settings: Settings) -> None:
    """Starts 20 consumers of 40 partitions, and then replaces one after the other."""

    def member(stop: threading.Event) -> None:
        consumer = Consumer(settings)
        consumer.subscribe([topic])
        while not stop.is_set():
            consumer.poll(0.1)
        consumer.close()

    def start() -> tuple[threading.Thread, threading.Event]:
        stop = threading.Event()
        thread = threading.Thread(target=member, args=(stop,), daemon=True)
        thread.start()
        return thread, stop

    def wait_until_balanced() -> None:
        """librdkafka does not leave its group if it is closed during a rebalance."""
        name, times = settings["group.id"], 0
        while times < 3:
            time.sleep(0.15)
            described = admin.describe_consumer_groups([name])[name]
            members = [] if described.exception() else described.result().members
            sizes = [len(it.assignment.topic_partitions) if it.assignment else 0 for it in members]
            times = times + 1 if sizes == [2] * 20 else 0

    admin = AdminClient({"bootstrap.servers": settings["bootstrap.servers"]})
    old = [start() for _ in range(20)]
    for thread, stop in old:
        wait_until_balanced()
        stop.set()
        thread.join()
        start()
    wait_until_balanced()
    ready()
    threading.Event().wait()


def flood(topic: str, settings: Settings) -> None:
    producer = Producer(settings)
    ready()
    while True:
        producer.produce(topic, b"x" * 100_000)
        producer.flush()
        time.sleep(0.02)


def oversized(topic: str, settings: Settings) -> None:
    """Ends, unlike the others."""
    producer = Producer(settings)
    producer.produce(topic, b"x" * 100_000)
    producer.flush()
    ready()


def leak(topic: str, settings: Settings) -> None:
    producers = [Producer(settings) for _ in range(25)]
    for producer in producers:
        producer.produce(topic, b"x")
        producer.flush()
    ready()
    threading.Event().wait()


def forget(topic: str, settings: Settings) -> None:
    producer = Producer(settings)
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce(topic, b"x")
    producer.flush()
    ready()
    threading.Event().wait()


ROLES: list[Callable[[str, Settings], None]] = [consume, slow, deploy, flood, oversized, leak, forget]
bootstrap, role, topic_name, *pairs = sys.argv[1:]
given = {"bootstrap.servers": bootstrap, "log_level": 0} | dict(pair.split("=", 1) for pair in pairs)
next(function for function in ROLES if function.__name__ == role)(topic_name, given)
