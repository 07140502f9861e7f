"""Runs the commands that `../client.rs` describes with aiokafka: BOOTSTRAP."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError

INPUT = TopicPartition("input", 0)


class Application:
    def __init__(self, bootstrap: str, name: str) -> None:
        self.name = name
        self.producer = AIOKafkaProducer(bootstrap_servers=bootstrap, transactional_id=name)
        self.consumer = AIOKafkaConsumer(bootstrap_servers=bootstrap, group_id=name, enable_auto_commit=False)

    async def run(self, command: list[str]) -> None:
        match command:
            case ["connect", _]:
                await self.consumer.start()
                self.consumer.assign([INPUT])
                await self.consumer.committed(INPUT)
            case ["init"]:
                await self.producer.start()
            case ["join"]:
                self.consumer.unsubscribe()
                self.consumer.subscribe([INPUT.topic])
                while not self.consumer.assignment():
                    await self.consumer.getmany(timeout_ms=100)
            case ["commit-offset", offset]:
                await self.consumer.commit({INPUT: int(offset)})
            case ["begin"]:
                await self.producer.begin_transaction()
            case ["send", partition, value]:
                await self.producer.send_and_wait(self.name, value.encode(), partition=int(partition))
            case ["send-offset", offset]:
                await self.producer.send_offsets_to_transaction({INPUT: int(offset)}, self.name)
            case ["commit"]:
                await self.producer.commit_transaction()
            case ["abort"]:
                await self.producer.abort_transaction()
            case ["close"]:
                await self.consumer.stop()
                await self.producer.stop()
            case _:
                raise ValueError(f"unknown command {command}")


async def main() -> None:
    while command := (await asyncio.to_thread(sys.stdin.readline)).split():
        try:
            if command[0] == "connect":
                application = Application(sys.argv[1], command[1])
            await application.run(command)
            print("ok", flush=True)
        except KafkaError as error:
            print(repr(error), flush=True)


asyncio.run(main())
