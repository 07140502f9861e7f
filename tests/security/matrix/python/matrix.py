"""Reads cases as JSON. In each it writes a record and reads it in a group, and prints "ok" or the error.

usage: matrix.py librdkafka | kafka-python
"""

import json
import logging
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import confluent_kafka
import kafka
from kafka.net.sasl.oauth import AbstractTokenProvider

PATIENCE = 60


def librdkafka(case):
    errors, delivered = [], []
    settings = {**case["settings"], "bootstrap.servers": case["servers"], "error_cb": errors.append}
    if case["bearer"]:
        settings["oauth_cb"] = lambda _: (Path(case["bearer"]).read_text(), time.time() + 3600)
    producer = confluent_kafka.Producer(settings)
    producer.produce(case["topic"], case["name"], on_delivery=lambda error, _: delivered.append(error))
    end = time.monotonic() + PATIENCE
    while not errors and not delivered and time.monotonic() < end:
        producer.poll(0.05)
    if errors or not delivered or delivered[0] is not None:
        return "not written: " + "; ".join(error.str() for error in errors + delivered if error is not None)
    consumer = confluent_kafka.Consumer({**settings, "group.id": case["name"], "auto.offset.reset": "earliest"})
    consumer.subscribe([case["topic"]])
    try:
        while not errors and time.monotonic() < end:
            record = consumer.poll(0.05)
            if record is not None and record.value() == case["name"].encode():
                consumer.commit(message=record, asynchronous=False)
                return "ok"
        return "not read: " + "; ".join(error.str() for error in errors)
    finally:
        consumer.close()


class TokenFile(AbstractTokenProvider):
    def __init__(self, path):
        self.path = Path(path)

    def token(self):
        return self.path.read_text()


class EndBootstrap(logging.Handler):
    """kafka-python logs why its first connection failed, and tries again until its time is over."""

    def emit(self, record):
        if record.msg.startswith("Bootstrap connection to"):
            raise kafka.errors.KafkaError(repr(record.args[1]))


logging.getLogger("kafka").addHandler(EndBootstrap(logging.WARNING))


def kafka_python(case):
    names = {
        "security.protocol": "security_protocol",
        "ssl.ca.location": "ssl_cafile",
        "ssl.certificate.location": "ssl_certfile",
        "ssl.key.location": "ssl_keyfile",
        "sasl.mechanism": "sasl_mechanism",
        "sasl.username": "sasl_plain_username",
        "sasl.password": "sasl_plain_password",
    }
    settings = {names[key]: value for key, value in case["settings"].items()}
    settings["bootstrap_servers"] = case["servers"]
    if case["bearer"]:
        settings["sasl_oauth_token_provider"] = TokenFile(case["bearer"])
    producer = kafka.KafkaProducer(**settings)
    try:
        producer.send(case["topic"], case["name"].encode()).get(PATIENCE)
    finally:
        producer.close(0)
    consumer = kafka.KafkaConsumer(
        case["topic"],
        group_id=case["name"],
        auto_offset_reset="earliest",
        consumer_timeout_ms=PATIENCE * 1000,
        **settings,
    )
    try:
        if not any(record.value == case["name"].encode() for record in consumer):
            return "not read"
        consumer.commit()
        return "ok"
    finally:
        consumer.close()


def outcome(case):
    try:
        return {"librdkafka": librdkafka, "kafka-python": kafka_python}[sys.argv[1]](case)
    except (confluent_kafka.KafkaException, kafka.errors.KafkaError) as error:
        return repr(error)


# The clients mostly wait, so several cases run at a time.
with ThreadPoolExecutor(6) as pool:
    for line in pool.map(outcome, json.load(sys.stdin)):
        print(line.replace("\n", " "))
