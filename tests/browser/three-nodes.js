// Visits every page of a cluster whose node 3 is dead. `tests/kafka/cluster/console.rs` prepares it. The variables are those of main.js.
"use strict";

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { Kafka, logLevel, Partitioners } = require("kafkajs");
const { Browser } = require("./browser");
const { HOSTILE } = require("./seed");

const LONG_TOPIC = `checkout.${"a-rather-long-name.".repeat(6)}v1`;

const STEPS = {
  async overview(browser, shop) {
    await browser.visit("");
    await browser.see("2 of 3");
    await browser.see("Broker 1 alone");
    // The partition is on node 2 alone, so only a figure of the whole cluster has these records.
    const writing = setInterval(() => shop.write(), 100);
    const rate = browser.page.locator("figcaption", { hasText: "all brokers" });
    await browser.see(/^[1-9]/, rate);
    await browser.inspect("cluster-overview");
    await browser.visit("topics");
    await browser.see(/^[1-9]/, browser.row("elsewhere").locator('[data-title="Records/s"]'));
    clearInterval(writing);
    await browser.inspect("cluster-topics");
  },

  async nodes(browser) {
    await browser.visit("cluster");
    await browser.see("down", browser.row(/^\s*3/));
    await browser.see(/^Ringlog \d/, browser.row(/^\s*2/));
    await browser.see("2 of 3 up, 2 needed");
    await browser.inspect("cluster-nodes");
    await browser.follow("Reassignments");
    await browser.see("waits for broker 3", browser.row("moving/0"));
    await browser.inspect("cluster-moves");
  },

  async usersAndQuotas(browser) {
    await browser.visit("users");
    await browser.see("SCRAM-SHA-512", browser.row("shop"));
    await browser.inspect("cluster-users");
    await browser.row("shop").getByRole("link").click();
    await browser.see("prefix", browser.row("invoices"));
    assert.equal(await browser.row("intern").count(), 0);
    await browser.fill("Filter ACLs", "");
    await browser.see("Deny", browser.row("intern"));
    await browser.inspect("cluster-acls");
    await browser.visit("quotas");
    await browser.see("10 MB/s", browser.row("shop"));
    await browser.see("default", browser.row("requests"));
    await browser.inspect("cluster-quotas");
  },

  async transactions(browser, shop) {
    await shop.begin();
    await browser.visit("transactions");
    await browser.see("elsewhere/0", browser.row("onerror"));
    await browser.inspect("cluster-transactions");
    await browser.press("abort");
    await browser.see("Copied");
    const command = await browser.page.evaluate(() => navigator.clipboard.readText());
    assert.match(command, /^[ -~]+$/);
    const words = execFileSync("bash", ["-c", `printf '%s\\n' ${command}`], { encoding: "utf8" });
    assert.equal(words, `ringlog\ntxn\n--server\n${process.env.BOOTSTRAP}\nabort\n${HOSTILE}\n`);
    await browser.follow("Hanging");
    await browser.see("No hanging transactions");
    await browser.inspect("cluster-hanging");
  },

  async lag(browser) {
    await browser.visit("groups");
    await browser.see("15,000", browser.row("audit"));
    await browser.follow("audit");
    await browser.see("15,000", browser.row(LONG_TOPIC));
    await browser.page.locator('.plot path[d*="L"]:not(.area)').waitFor({ state: "attached" });
    await browser.inspect("cluster-group");
  },

  async otherPages(browser) {
    for (const [address, text] of [
      [`topics/${LONG_TOPIC}`, "14999"],
      [`topics/${LONG_TOPIC}?tab=partitions`, "End offset"],
      [`topics/${LONG_TOPIC}?tab=groups`, "audit"],
      [`topics/${LONG_TOPIC}?tab=settings`, "retention.ms"],
      ["letters", /^No /],
      ["clients", "checkout"],
      ["shards", "Shard 0"],
      ["host", "Kernel"],
      ["bench", "New run"],
      ["settings?q=min.insync", "min.insync.replicas"],
    ]) {
      await browser.visit(address);
      await browser.see(text, browser.page.getByRole("main"));
      assert.equal(await browser.page.getByRole("alert").count(), 0, address);
    }
  },
};

async function connect(bootstrap) {
  const kafka = new Kafka({ brokers: [bootstrap], clientId: "checkout", logLevel: logLevel.NOTHING });
  const plain = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const committing = kafka.producer({ transactionalId: HOSTILE, transactionTimeout: 600_000 });
  const admin = kafka.admin();
  const clients = [plain, committing, admin];
  await Promise.all(clients.map((client) => client.connect()));
  await admin.createTopics({
    topics: [{ topic: LONG_TOPIC, replicaAssignment: [{ partition: 0, replicas: [1, 2] }] }],
  });
  await plain.send({ topic: LONG_TOPIC, messages: Array.from({ length: 15_000 }, (_, at) => ({ value: `${at}` })) });
  await admin.setOffsets({ groupId: "audit", topic: LONG_TOPIC, partitions: [{ partition: 0, offset: "0" }] });
  const record = { topic: "elsewhere", messages: [{ value: "paid" }] };
  return {
    write: () => plain.send(record),
    begin: async () => (await committing.transaction()).send(record),
    disconnect: () => Promise.all(clients.map((client) => client.disconnect())),
  };
}

async function main() {
  const browser = new Browser();
  const [shop] = await Promise.all([
    connect(process.env.BOOTSTRAP),
    browser.open(`http://${process.env.ADMIN}`, process.env),
  ]);
  await browser.walk(STEPS, shop);
}

main().catch((error) => {
  console.log(error);
  process.exit(1);
});
