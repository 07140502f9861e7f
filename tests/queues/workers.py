"""Runs the workers of tests/queues/failover.rs, which describes their output."""

import random
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, ShareConsumer

printing = threading.Lock()


def work() -> None:
    settings = {"group.id": "workers", "share.acknowledgement.mode": "explicit", "max.poll.records": 10}
    consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "log_level": 0, **settings})
    consumer.subscribe(["jobs"])
    while True:
        jobs = consumer.poll(0.5)
        with printing:
            for job in jobs:
                accepts = job.value() != b"poison" and random.random() >= 0.05
                late_ms = int(time.time() * 1000) - job.timestamp()[1]
                print("job", job.offset(), late_ms, int(accepts), flush=True)
                consumer.acknowledge(job, AcknowledgeType.ACCEPT if accepts else AcknowledgeType.RELEASE)


for _ in range(20):
    threading.Thread(target=work).start()
