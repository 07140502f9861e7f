"""Runs one application of `cargo xtask bench network-faults` on librdkafka, until its input is closed.

usage: applications.py BOOTSTRAP PARTITIONS FOLLOWER NAME
NAME is CLIENT.APPLICATION.NUMBER, and also serves as the client, group and transactional id. FOLLOWER is the id and the
rack of the broker from which `rack-consumer` reads. LIBRDKAFKA_DEBUG sets `debug`.
Prints these lines, with times from the machine's monotonic clock:
    NAME MILLISECONDS progress PARTITION
    NAME MILLISECONDS error MESSAGE       a call failed, and the application continues
    NAME MILLISECONDS fatal MESSAGE       the application cannot continue
"""

import faulthandler
import json
import os
import sys
import threading
import time
from collections.abc import Callable, Iterable

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

BOOTSTRAP = sys.argv[1]
PARTITIONS = range(int(sys.argv[2]))
FOLLOWER = int(sys.argv[3])
NAME = sys.argv[4]
INTERVAL_SECONDS = 0.2
SETTINGS = {"bootstrap.servers": BOOTSTRAP, "client.id": NAME}
if "LIBRDKAFKA_DEBUG" in os.environ:
    SETTINGS["debug"] = os.environ["LIBRDKAFKA_DEBUG"]
IDEMPOTENT: dict[str, object] = {"enable.idempotence": True}
TUNED = {**IDEMPOTENT, "socket.timeout.ms": 5000, "topic.metadata.refresh.interval.ms": 5000}


def report(kind: str, detail: object) -> None:
    print(NAME, f"{time.monotonic() * 1000:.0f}", kind, str(detail).replace("\n", " "), flush=True)


def report_error(error: KafkaError) -> None:
    if error.fatal():
        raise KafkaException(error)
    report("error", error)


def repeat(step: Callable[[], Iterable[int]]) -> None:
    """Repeats a step that returns the partitions on which it has completed work."""
    while True:
        due = time.monotonic() + INTERVAL_SECONDS
        try:
            for partition in set(step()):
                report("progress", partition)
        except KafkaException as exception:
            report_error(exception.args[0])
        time.sleep(max(0, due - time.monotonic()))


def records_of(messages: Iterable[Message]) -> list[Message]:
    records = []
    for message in messages:
        if error := message.error():
            report_error(error)
        else:
            records.append(message)
    return records


def produce(settings: dict[str, object]) -> None:
    producer = Producer({**SETTINGS, **settings})

    def on_delivery(error: KafkaError | None, message: Message) -> None:
        if error:
            report_error(error)
        else:
            report("progress", message.partition())

    def step() -> list[int]:
        for partition in PARTITIONS:
            producer.produce("output", b"x", partition=partition, on_delivery=on_delivery)
        producer.poll(INTERVAL_SECONDS)
        return []

    repeat(step)


def retry(call: Callable[[], object]) -> None:
    while True:
        try:
            call()
            return
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise
            report_error(exception.args[0])


def create_transactional_producer() -> Producer:
    producer = Producer({**SETTINGS, "transactional.id": NAME})
    retry(producer.init_transactions)
    return producer


def transact(producer: Producer, partitions: Iterable[int], consumer: Consumer | None = None) -> bool:
    """Writes a record to each partition, together with the consumer's offsets. Returns whether it was committed."""
    producer.begin_transaction()
    try:
        for partition in partitions:
            producer.produce("output", b"x", partition=partition)
        if consumer is not None:
            offsets = consumer.position(consumer.assignment())
            retry(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata()))
        retry(producer.commit_transaction)
    except KafkaException as exception:
        report_error(exception.args[0])
        retry(producer.abort_transaction)
        return False
    return True


def produce_transactions() -> None:
    producer = create_transactional_producer()
    repeat(lambda: PARTITIONS if transact(producer, PARTITIONS) else [])


def subscribe(settings: dict[str, object]) -> Consumer:
    consumer = Consumer({**SETTINGS, "group.id": NAME, "enable.auto.commit": False, **settings})
    consumer.subscribe(["input"])
    return consumer


def poll(consumer: Consumer) -> list[Message]:
    return records_of(consumer.consume(500, INTERVAL_SECONDS))


def copy_exactly_once() -> None:
    producer = create_transactional_producer()
    consumer = subscribe({})

    def step() -> list[int]:
        records = poll(consumer)
        partitions = [record.partition() for record in records]
        if records and transact(producer, partitions, consumer):
            return partitions
        first_offsets = {record.partition(): record.offset() for record in reversed(records)}
        for partition, offset in first_offsets.items():
            consumer.seek(TopicPartition("input", partition, offset))
        return []

    repeat(step)


def consume(protocol: str) -> None:
    consumer = subscribe({"group.protocol": protocol})

    def step() -> list[int]:
        records = poll(consumer)
        if records:
            for result in consumer.commit(asynchronous=False):
                if result.error:
                    raise KafkaException(result.error)
        return [record.partition() for record in records]

    repeat(step)


def consume_from_follower() -> None:
    """Reports no progress on a partition until the consumer has moved to the follower."""
    moved: set[int] = set()

    def on_statistics(text: str) -> None:
        for topic in json.loads(text)["topics"].values():
            moved.update(each["partition"] for each in topic["partitions"].values() if each["broker"] == FOLLOWER)

    consumer = subscribe({"client.rack": str(FOLLOWER), "statistics.interval.ms": 1000, "stats_cb": on_statistics})
    repeat(lambda: {record.partition() for record in poll(consumer)} & moved)


def consume_shared() -> None:
    consumer = ShareConsumer({**SETTINGS, "group.id": NAME})
    consumer.subscribe(["input"])

    def step() -> Iterable[int]:
        if records_of(consumer.poll(INTERVAL_SECONDS)):
            for partition, exception in consumer.commit_sync().items():
                if exception:
                    report_error(exception.args[0])
                else:
                    yield partition.partition

    repeat(step)


def administer() -> None:
    admin = AdminClient({**SETTINGS})

    def step() -> range:
        admin.create_topics([NewTopic("validated", 1, 1)], validate_only=True)["validated"].result()
        return PARTITIONS

    repeat(step)


def exit_with_input() -> None:
    os.read(0, 1)
    os._exit(0)


APPLICATIONS: dict[str, Callable[[], None]] = {
    "producer": lambda: produce({}),
    "idempotent-producer": lambda: produce(IDEMPOTENT),
    "tuned-producer": lambda: produce(TUNED),
    "transactions": produce_transactions,
    "exactly-once": copy_exactly_once,
    "classic-group": lambda: consume("classic"),
    "consumer-group": lambda: consume("consumer"),
    "rack-consumer": consume_from_follower,
    "share-group": consume_shared,
    "admin": administer,
}

faulthandler.enable()
threading.Thread(target=exit_with_input, daemon=True).start()
try:
    APPLICATIONS[NAME.split(".")[1]]()
except Exception as failure:
    report("fatal", repr(failure))
    raise
