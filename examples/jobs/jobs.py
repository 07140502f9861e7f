"""A job queue with retries, a scheduled job, and each customer's jobs in order."""

import argparse
import os
import sys
import time

from confluent_kafka import AcknowledgeType, KafkaError, KafkaException, Message, Producer, ShareConsumer

CONNECTION = {"bootstrap.servers": os.environ.get("BOOTSTRAP_SERVERS", "127.0.0.1:9092")}
# A worker takes one job at a time, so that no job waits behind a long one.
WORKER = {"group.id": "workers", "share.acknowledgement.mode": "explicit", "max.poll.records": 1}
# The customer, the task, and in how many seconds it is due.
JOBS = [("ann", "charge", 0), ("ann", "ship", 0), ("bob", "remind", 5), ("eve", "greet", 0)]


def check_delivery(error: KafkaError | None, _message: Message) -> None:
    if error:
        raise KafkaException(error)


def submit() -> None:
    producer = Producer(CONNECTION)
    for customer, task, seconds in JOBS:
        due_ms = int((time.time() + seconds) * 1000)
        producer.produce("jobs", key=customer, value=task, timestamp=due_ms, on_delivery=check_delivery)
    if producer.flush(60):
        sys.exit("The jobs were not submitted. Is the broker running?")


def perform(task: str, attempt: int) -> None:
    """Stands in for real work, with a payment service that fails twice."""
    if task == "charge" and attempt <= 2:
        raise ConnectionError("the payment service is down")


def handle(job: Message) -> AcknowledgeType:
    customer = (job.key() or b"").decode()
    task = (job.value() or b"").decode()
    attempt = job.delivery_count() or 1
    try:
        perform(task, attempt)
    except ConnectionError as error:
        print(f"{task} {customer}: attempt {attempt} failed, {error}", flush=True)
        return AcknowledgeType.RELEASE
    print(f"{task} {customer}: done", flush=True)
    return AcknowledgeType.ACCEPT


def work(max_jobs: int) -> None:
    done = 0
    with ShareConsumer({**CONNECTION, **WORKER}) as consumer:
        consumer.subscribe(["jobs"])
        while done < max_jobs:
            for job in consumer.poll(1):
                if job.error():
                    raise KafkaException(job.error())
                outcome = handle(job)
                consumer.acknowledge(job, outcome)
                done += outcome == AcknowledgeType.ACCEPT
            for error in filter(None, consumer.commit_sync().values()):
                print(f"Some jobs may run again: {error}", file=sys.stderr)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("role", choices=["submit", "work"])
    parser.add_argument("--max-jobs", type=int, default=sys.maxsize, help="exit after completing this many jobs")
    arguments = parser.parse_args()
    if arguments.role == "submit":
        submit()
    else:
        work(arguments.max_jobs)
