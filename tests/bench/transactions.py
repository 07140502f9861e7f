"""Transactions of librdkafka with its default settings. Each has one record in every partition of a topic.

usage: transactions.py BOOTSTRAP TOPIC PARTITIONS
For each line of its input, works for half a second and prints the transactions per second.
"""

import sys
import time

from confluent_kafka import Producer

BLOCK_S = 0.5
TIMEOUT_S = 60


def main() -> None:
    bootstrap, topic, partitions = sys.argv[1], sys.argv[2], int(sys.argv[3])
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "blocks", "log_level": 3})
    producer.init_transactions(TIMEOUT_S)
    for _ in sys.stdin:
        began, transactions = time.monotonic(), 0
        while time.monotonic() < began + BLOCK_S:
            producer.begin_transaction()
            for partition in range(partitions):
                producer.produce(topic, b"x" * 1000, partition=partition)
            producer.commit_transaction(TIMEOUT_S)
            transactions += 1
        print(transactions / (time.monotonic() - began), flush=True)


if __name__ == "__main__":
    main()
