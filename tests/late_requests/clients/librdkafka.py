"""Runs the commands that `../client.rs` describes with librdkafka: BOOTSTRAP."""

import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition


class Application:
    def __init__(self, bootstrap: str, name: str) -> None:
        self.name = name
        self.producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name})
        self.consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": name, "enable.auto.commit": False})
        self.producer.list_topics(name)
        self.consumer.committed(input_at("0"))

    def join(self) -> None:
        self.consumer.subscribe(["input"])
        while not self.consumer.assignment():
            self.consumer.poll(0.02)
        # If FindCoordinator waits behind a fetch, librdkafka fails the retry of a commit before sending it, and looks
        # for the coordinator again. That can repeat until the session times out.
        self.consumer.pause(self.consumer.assignment())

    def run(self, command: list[str]) -> None:
        match command:
            case ["init"]:
                self.producer.init_transactions()
            case ["join"]:
                self.join()
            case ["commit-offset", offset]:
                self.consumer.commit(offsets=input_at(offset), asynchronous=False)
            case ["begin"]:
                self.producer.begin_transaction()
            case ["send", partition, value]:
                self.producer.produce(self.name, value, partition=int(partition))
                self.producer.flush()
            case ["send-offset", offset]:
                self.producer.send_offsets_to_transaction(input_at(offset), self.consumer.consumer_group_metadata())
            case ["commit"]:
                self.producer.commit_transaction()
            case ["abort"]:
                self.producer.abort_transaction()
            case ["close"]:
                self.consumer.close()
            case _:
                raise ValueError(f"unknown command {command}")


def input_at(offset: str) -> list[TopicPartition]:
    return [TopicPartition("input", 0, int(offset))]


def main() -> None:
    for line in sys.stdin:
        command = line.split()
        try:
            if command[0] == "connect":
                application = Application(sys.argv[1], command[1])
            else:
                application.run(command)
            print("ok", flush=True)
        except KafkaException as error:
            print(error, flush=True)


main()
