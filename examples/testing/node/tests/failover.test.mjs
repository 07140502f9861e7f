import assert from "node:assert/strict";
import { test } from "node:test";
import { Kafka, Partitioners, logLevel } from "kafkajs";
import { startCluster } from "raftsman";

test("records survive the loss of a leader", { timeout: 120_000 }, async (t) => {
  const cluster = await startCluster({ nodes: 3, topics: { orders: 6 } });
  const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING, retry: { retries: 8 } });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  t.after(async () => {
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
    await cluster.close();
  });
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ partition: 0, value: "before" }] });

  const leader = await cluster.leader("orders", 0);
  await leader.kill();
  assert.notEqual(await cluster.leader("orders", 0), leader);
  await producer.send({ topic: "orders", messages: [{ partition: 0, value: "after" }] });

  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const values = [];
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      values.push(String(message.value));
      if (values.length === 2) resolve();
    };
    consumer.run({ eachMessage }).catch(reject);
  });
  assert.deepEqual(values, ["before", "after"]);
});
