// Runs the commands that `../client.rs` describes with KafkaJS: BOOTSTRAP.
const { Console } = require("node:console");
const { createInterface } = require("node:readline");
const { Kafka } = require("kafkajs");

// KafkaJS logs to the console, and stdout is reserved for results.
globalThis.console = new Console(process.stderr);

/** @typedef {Record<string, (...parameters: string[]) => Promise<unknown>>} Commands */

/**
 * @param {string} name
 * @returns {Promise<Commands>}
 */
async function connect(name) {
  const kafka = new Kafka({ brokers: process.argv[2].split(",") });
  const producer = kafka.producer({ transactionalId: name, idempotent: true, maxInFlightRequests: 1 });
  // Disconnecting waits for the current fetch, which takes 5 s by default.
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 200 });
  await producer.connect();
  /** @type {import("kafkajs").Transaction} */
  let transaction;
  return {
    // KafkaJS initializes a producer in its first transaction.
    init: async () => {},
    join: async () => {
      await consumer.subscribe({ topic: "input" });
      await consumer.run({ autoCommit: false, eachMessage: async () => {} });
    },
    "commit-offset": (offset) => consumer.commitOffsets([{ topic: "input", partition: 0, offset }]),
    begin: async () => (transaction = await producer.transaction()),
    send: (partition, value) => transaction.send({ topic: name, messages: [{ partition: Number(partition), value }] }),
    "send-offset": (offset) =>
      transaction.sendOffsets({
        consumerGroupId: name,
        topics: [{ topic: "input", partitions: [{ partition: 0, offset }] }],
      }),
    commit: () => transaction.commit(),
    abort: () => transaction.abort(),
    close: () => Promise.all([consumer.disconnect(), producer.disconnect()]),
  };
}

/** @returns {Promise<void>} */
async function main() {
  /** @type {Commands} */
  let commands = {};
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...parameters] = line.split(" ");
    try {
      if (command === "connect") {
        commands = await connect(parameters[0]);
      } else {
        await commands[command](...parameters);
      }
      process.stdout.write("ok\n");
    } catch (error) {
      process.stdout.write(`${String(error).replaceAll("\n", " ")}\n`);
    }
  }
  process.exit();
}

main();
