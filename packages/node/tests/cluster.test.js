const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { existsSync } = require("node:fs");
const { test } = require("node:test");
const { startCluster } = require("raftsman");

test("a bad option is rejected with the program's message", async () => {
  await assert.rejects(startCluster({ overrides: { "num.partitions": "many" } }), /num.partitions.*many/);
  await assert.rejects(startCluster({ node: 1 }), /unknown option node/);
});

test("maps, sets and numbers are not ignored", async () => {
  await assert.rejects(startCluster({ overrides: new Map([["num.partitions", "many"]]) }), /num.partitions.*many/);
  await assert.rejects(startCluster({ topics: new Map([["orders", 0]]) }), /orders:0/);
  await assert.rejects(startCluster({ topics: new Set(["orders:0"]) }), /orders:0/);
  await assert.rejects(startCluster(1), /expected an object/);
});

test("concurrent requests get their own responses", async () => {
  const cluster = await startCluster({ nodes: 1, topics: ["orders"] });
  const [missing, leader] = await Promise.allSettled([cluster.leader("missing"), cluster.leader("orders")]);
  assert.match(missing.reason.message, /does not exist/);
  assert.equal(leader.value, cluster.node(1));
  await cluster.close();
  assert.ok(!existsSync(cluster.directory));
  await assert.rejects(cluster.node(1).start(), /closed/);
});

function startInOtherProcess(variables) {
  const script = 'require("raftsman").startCluster({ nodes: 1 }).then(() => console.log("ready"))';
  const options = { env: { ...process.env, ...variables }, timeout: 120_000, encoding: "utf8" };
  return spawnSync(process.execPath, ["-e", script], options);
}

test("a running cluster does not keep the process alive", () => {
  const { status, stdout } = startInOtherProcess({});
  assert.deepEqual([status, stdout], [0, "ready\n"]);
});

test("a missing binary is explained", () => {
  assert.match(startInOtherProcess({ RAFTSMAN_BINARY: "/no/such" }).stderr, /ENOENT; install/);
});
