"""Writes and reads records as a user with a password, and is refused with a wrong one.

usage: sasl.py BOOTSTRAP USER PASSWORD
Prints what went wrong, or nothing.
"""

import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from kafka import KafkaConsumer

bootstrap, user, password = sys.argv[1:4]
topic, count = "secrets", 100


def settings(password):
    return {
        "bootstrap.servers": bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": user,
        "sasl.password": password,
    }


def create_topic(until):
    """The first brokers may still be looking for the others."""
    admin = AdminClient(settings(password))
    while True:
        try:
            return admin.create_topics([NewTopic(topic, 3, 3)])[topic].result(30)
        except KafkaException as error:
            if error.args[0].code() == KafkaError.TOPIC_ALREADY_EXISTS:
                return None
            if time.monotonic() > until:
                sys.exit(f"no topic: {error}")
            time.sleep(0.1)


create_topic(time.monotonic() + 60)
failed = []
producer = Producer({**settings(password), "acks": "all"})
for number in range(count):
    producer.produce(topic, str(number), on_delivery=lambda error, _: failed.append(error) if error else None)
if producer.flush(60) or failed:
    sys.exit(f"not written: {failed[:1]}")

consumer = KafkaConsumer(
    topic,
    bootstrap_servers=bootstrap.split(","),
    auto_offset_reset="earliest",
    consumer_timeout_ms=60_000,
    security_protocol="SASL_PLAINTEXT",
    sasl_mechanism="PLAIN",
    sasl_plain_username=user,
    sasl_plain_password=password,
)
read = {next(consumer).value for _ in range(count)}
if len(read) != count:
    sys.exit(f"{len(read)} of {count} records were read")

refusals = []
impostor = Consumer({**settings("wrong"), "group.id": "g", "error_cb": refusals.append})
impostor.subscribe([topic])
deadline = time.monotonic() + 60
while not any(refusal.code() == KafkaError._AUTHENTICATION for refusal in refusals):
    if impostor.poll(0.1) is not None or time.monotonic() > deadline:
        sys.exit(f"a wrong password was not refused: {refusals}")
