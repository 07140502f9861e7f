"""A producer with librdkafka's default settings that writes 1,000 keyed records of 200 bytes a second.

usage: trickle.py BOOTSTRAP TOPIC
A line of input begins a period of writing, and is answered with an empty line. The next line ends it. The answer then
has the number of records, and the median, p99 and maximum of the milliseconds until their acknowledgement.
"""

import os
import select
import sys
import time

from confluent_kafka import KafkaError, Message, Producer

RATE = 1000
TIMEOUT_S = 60


def write(producer: Producer, topic: str) -> list[float]:
    latencies: list[float] = []

    def delivered(error: KafkaError | None, message: Message) -> None:
        latency = message.latency()
        if error is None and latency is not None:
            latencies.append(latency * 1000)

    began, sent = time.monotonic(), 0
    while not select.select([sys.stdin], [], [], max(0.0, began + sent / RATE - time.monotonic()))[0]:
        producer.produce(topic, os.urandom(200), os.urandom(8), on_delivery=delivered)
        producer.poll(0)
        sent += 1
    sys.stdin.readline()
    producer.flush(TIMEOUT_S)
    if len(latencies) != sent:
        sys.exit(f"only {len(latencies)} of {sent} records were acknowledged")
    return sorted(latencies)


def main() -> None:
    producer = Producer({"bootstrap.servers": sys.argv[1]})
    while sys.stdin.readline():
        print(flush=True)
        latencies = write(producer, sys.argv[2])
        count = len(latencies)
        print(count, latencies[count // 2], latencies[count * 99 // 100], latencies[-1], flush=True)


if __name__ == "__main__":
    main()
