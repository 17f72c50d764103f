// The changes that need ACLs or several brokers. `tests/kafka/cluster/console_changes.rs` prepares the cluster, whose
// broker 3 is down. The variables are those of main.js.
"use strict";

const assert = require("node:assert/strict");
const { setTimeout } = require("node:timers/promises");
const { Browser } = require("./browser");

async function post(path, body) {
  const session = await (await fetch(`http://${process.env.ADMIN}/api/session`)).json();
  const key = await (await fetch(session.key_url)).text();
  const options = { method: "POST", headers: { "X-Ringlog-Console": key }, body: JSON.stringify(body) };
  const answer = await fetch(`http://${process.env.ADMIN}/api/${path}`, options);
  return { status: answer.status, ...(await answer.json()) };
}

/** Waits until no reassignment is in progress. */
async function settled() {
  const moves = async () => (await fetch(`http://${process.env.ADMIN}/api/cluster/moves`)).json();
  while ((await moves()).total !== 0) await setTimeout(100);
}

/** Waits until the first partition of a topic has this text in a column. */
async function seePartition(browser, topic, column, text) {
  await browser.visit(`topics/${topic}?tab=partitions`);
  await browser.see(new RegExp(`^${text}$`), browser.row(`${topic}/0`).locator(`[data-title="${column}"]`));
}

async function move(browser, topic, brokers) {
  await browser.choose("Goal", "Move a topic");
  await browser.fill("Topic", topic);
  await browser.fill("Partitions", "0");
  await browser.fill("To brokers", brokers);
}

const STEPS = {
  async usersAndAcls(browser) {
    await browser.visit("users");
    await browser.press("New user");
    await browser.fill("Name", "shop");
    await browser.fill("Password", "a secret");
    await browser.fill("Topics to read", "orders");
    await browser.fill("Groups", "shop-*");
    await browser.preview("This is the first ACL for Topic orders.");
    // The dialog has scrolled to the end of its long plan.
    const top = async (locator) => (await locator.boundingBox()).y;
    const dialog = browser.page.getByRole("dialog");
    assert.ok((await top(dialog.getByRole("heading"))) >= (await top(dialog)), "the title is out of view");
    await browser.inspect("new-user");
    await browser.apply("Create");
    await browser.see("SCRAM-SHA-512", browser.row("shop"));

    await browser.follow("ACLs");
    await browser.press("Add ACLs");
    await browser.fill("Principal", "billing");
    await browser.fill("Resource name", "payments*");
    for (const name of ["Read", "Write"]) await browser.page.getByRole("checkbox", { name }).check();
    await browser.preview("This adds 2 ACLs.");
    await browser.inspect("add-acls");
    await browser.apply("Add");
    await browser.see("prefix", browser.row("User:billing"));
    await browser.inspect("acls");
    await browser.press("Remove Allow Read on orders for User:shop");
    await browser.planned("This is the last ACL for Topic orders.");
    await browser.apply("Remove");
    await browser.row("orders").waitFor({ state: "detached" });
  },

  async uncleanElection(browser) {
    await seePartition(browser, "stranded", "Leader", "offline");
    await browser.press("Elect leaders");
    await browser.preview("No partition has an in-sync preferred replica");
    await browser.choose("Election", "Unclean, for offline partitions");
    await browser.preview("may lack acknowledged records");
    await browser.planned("that broker 3 had");
    await browser.page.getByRole("button", { name: "Elect", exact: true, disabled: true }).waitFor();
    await browser.page.getByLabel("I accept").check();
    await browser.inspect("unclean");
    await browser.apply("Elect");
    await seePartition(browser, "stranded", "Leader", "2");
    // Its unfinished reassignment would block the following steps.
    await browser.visit("cluster");
    browser.expected = /404.*stranded/;
    assert.equal((await post("topic/delete", { name: "stranded" })).status, 200);
  },

  async preferredElection(browser) {
    const change = { goal: { move: { topic: "pair", partitions: [0], to: [1] } } };
    const { confirm } = await post("cluster/reassign", { change });
    await seePartition(browser, "pair", "Replicas", "1, 2");
    await browser.press("Reassign");
    await move(browser, "pair", "2, 1");
    await browser.preview("This moves 1 partition");
    await browser.apply("Start");
    await seePartition(browser, "pair", "Replicas", "2, 1");
    assert.equal((await post("cluster/reassign", { change, confirm })).status, 409);

    await browser.visit("cluster");
    await browser.press("Elect leaders");
    await browser.preview("pair/0");
    await browser.inspect("elect");
    await browser.apply("Elect");
    await seePartition(browser, "pair", "Leader", "2");
  },

  async throttledMove(browser) {
    await browser.visit("cluster?tab=moves");
    await browser.press("Reassign");
    await move(browser, "large", "2");
    await browser.fill("Throttle", "1kB");
    await browser.preview("may never finish");
    const size = await browser.page.getByRole("dialog").locator('[data-title="To copy"]').textContent();
    await browser.planned(`and copies ${size.trim()}.`);
    await browser.inspect("reassign");
    await browser.apply("Start");
    await browser.row("large/0").waitFor();
    await browser.inspect("moves");
    assert.match((await post("cluster/reassign", { change: { goal: "balance" } })).error, /is being reassigned/);
    await browser.press("Cancel large/0");
    await browser.planned("This cancels 1 reassignment");
    await browser.apply("Restore the old replicas");
    await browser.see("No reassignments in progress");

    const change = { goal: { move: { topic: "large", partitions: [0], to: [2] } } };
    const { confirm } = await post("cluster/reassign", { change });
    assert.equal((await post("cluster/reassign", { change, confirm })).status, 200);
    await browser.row("large/0").waitFor();
    await browser.press("Cancel all");
    await browser.planned("large/0");
    await browser.apply("Restore the old replicas");
    await browser.see("No reassignments in progress");

    await browser.press("Remove throttles");
    await browser.planned("follower.replication.throttled.rate");
    await browser.inspect("unthrottle");
    await browser.apply("Remove");
    await seePartition(browser, "large", "Replicas", "1");
  },

  async otherGoals(browser) {
    assert.equal((await post("topic/create", { name: "uneven", partitions: 3, replicas: 1 })).status, 200);
    await seePartition(browser, "uneven", "Leader", "[12]");
    // A plan for the whole topic would leave out the new partition.
    const whole = { goal: { replicas: { topic: "uneven", count: 2 } } };
    const outdated = await post("cluster/reassign", { change: whole });
    assert.ok(outdated.confirm, outdated.error);
    assert.equal((await post("topic/grow", { name: "uneven", partitions: 4 })).status, 200);
    await browser.row("uneven/3").waitFor();
    assert.equal((await post("cluster/reassign", { change: whole, confirm: outdated.confirm })).status, 409);

    const change = { goal: { move: { topic: "uneven", partitions: [0, 1, 2, 3], to: [1] } } };
    const { confirm } = await post("cluster/reassign", { change });
    for (const other of [{ ...change, throttle: "1kB" }, { goal: { drain: 2 } }]) {
      assert.equal((await post("cluster/reassign", { change: other, confirm })).status, 409);
    }
    assert.equal((await post("cluster/reassign", { change, confirm })).status, 200);
    await browser.visit("cluster?tab=moves");
    await settled();
    await browser.press("Reassign");
    await browser.preview("uneven/");
    await browser.apply("Start");
    await browser.visit("topics/uneven?tab=partitions");
    await browser.see(/^2$/, browser.page.locator('[data-title="Replicas"]'));
    await settled();

    await browser.visit("cluster");
    await browser.press("Reassign");
    await browser.choose("Goal", "Change the replication factor");
    await browser.fill("Topic", "pair");
    await browser.fill("Replication factor", "1");
    await browser.preview("acks=all will need every replica");
    await browser.apply("Start");
    await seePartition(browser, "pair", "Replicas", "2");

    await browser.visit("cluster");
    await browser.press("Reassign");
    await browser.choose("Goal", "Drain a broker");
    await browser.fill("Broker", "2");
    await browser.preview("Broker 2 will be cordoned");
    await browser.apply("Start");
    await seePartition(browser, "pair", "Replicas", "1");
    await browser.visit("cluster");
    await browser.see("cordoned", browser.row(/^\s*2/));
  },
};

async function main() {
  const browser = new Browser();
  await browser.open(`http://${process.env.ADMIN}`, process.env);
  await browser.walk(STEPS);
}

main().catch((error) => {
  console.log(error);
  process.exit(1);
});
