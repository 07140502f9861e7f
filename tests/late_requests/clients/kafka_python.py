"""Runs the commands that `../client.rs` describes with kafka-python: BOOTSTRAP."""

import sys

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.errors import KafkaError

INPUT = TopicPartition("input", 0)


class Application:
    def __init__(self, bootstrap: str, name: str) -> None:
        self.name = name
        self.producer = KafkaProducer(bootstrap_servers=bootstrap, transactional_id=name)
        self.consumer = KafkaConsumer(
            bootstrap_servers=bootstrap, group_id=name, enable_auto_commit=False, auto_offset_reset="earliest"
        )
        self.producer.partitions_for(name)
        self.consumer.assign([INPUT])
        self.consumer.committed(INPUT)

    def join(self) -> None:
        self.consumer.unsubscribe()
        self.consumer.subscribe([INPUT.topic])
        # A poll that times out during the join can leave kafka-python outside its group.
        while not self.consumer.poll(60_000):
            pass

    def run(self, command: list[str]) -> None:
        match command:
            case ["init"]:
                self.producer.init_transactions()
            case ["join"]:
                self.join()
            case ["commit-offset", offset]:
                self.consumer.commit(input_at(offset))
            case ["begin"]:
                self.producer.begin_transaction()
            case ["send", partition, value]:
                self.producer.send(self.name, value.encode(), partition=int(partition)).get()
            case ["send-offset", offset]:
                self.producer.send_offsets_to_transaction(input_at(offset), self.consumer.group_metadata())
            case ["commit"]:
                self.producer.commit_transaction()
            case ["abort"]:
                self.producer.abort_transaction()
            case ["close"]:
                self.consumer.close()
                self.producer.close()
            case _:
                raise ValueError(f"unknown command {command}")


def input_at(offset: str) -> dict[TopicPartition, OffsetAndMetadata]:
    return {INPUT: OffsetAndMetadata(int(offset), "", -1)}


def main() -> None:
    for line in sys.stdin:
        command = line.split()
        try:
            if command[0] == "connect":
                application = Application(sys.argv[1], command[1])
            else:
                application.run(command)
            print("ok", flush=True)
        except KafkaError as error:
            print(repr(error), flush=True)


main()
