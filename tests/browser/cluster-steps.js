// The pages about the cluster: topics, groups, dead letters and settings.
"use strict";

const assert = require("node:assert/strict");
const { HOSTILE, order } = require("./seed");

const panel = (browser) => browser.page.getByRole("region", { name: "Record" });

exports.topics = async (browser) => {
  await browser.visit("topics");
  await browser.see("3 d", browser.row("orders"));
  await browser.inspect("topics");
  await browser.press("Partitions");
  await browser.see("page-views", browser.page.locator("tbody tr").first());
  await browser.fill("Filter topics", "no such name");
  await browser.see("No topic matches the filter");
};

exports.lifeOfATopic = async (browser) => {
  await browser.press("New topic");
  await browser.fill("Name", "orders");
  browser.expected = /status of 409/;
  await browser.press("Create");
  await browser.see("exists", browser.page.getByRole("alert"));
  await browser.inspect("create");
  await browser.fill("Name", "returns");
  await browser.fill("Partitions", "2");
  await browser.press("Create");
  await browser.see("No records here");

  await browser.press("Produce");
  await browser.fill("Value", "the first return");
  await browser.fill("Headers", "reason=too small");
  await browser.inspect("produce");
  await browser.press("Produce");
  await browser.see("the first return", browser.page.getByRole("table"));

  await browser.press("Add partitions");
  await browser.fill("Total partitions", "52");
  await browser.press("Add partitions");
  await browser.follow("Partitions");
  await browser.press("Next page");
  await browser.see("returns/51");
  await browser.inspect("partitions");

  await browser.press("Delete");
  await browser.fill("Type the name of the topic to confirm", "returns");
  await browser.inspect("delete");
  // The page may ask for the topic once more while it is deleted.
  browser.expected = /404.*returns/;
  await browser.press("Delete the topic");
  await browser.row("orders").waitFor();
  assert.equal(await browser.row("returns").count(), 0);
};

exports.messages = async (browser, shop) => {
  const { page } = browser;
  await browser.visit("topics/orders");
  await browser.see("order-48599");
  await shop.send("orders", [order(600)]);
  await browser.see("order-48600");
  await browser.follow("100");
  await browser.see("checkout", panel(browser));
  await browser.inspect("messages");
  await page.keyboard.press("Escape");

  await browser.fill("Partition", "2");
  await browser.fill("Jump to an offset or a time", "10");
  await browser.press("Go");
  await browser.see("order-48062", page.locator("tbody tr").first());
  await browser.press("Newer");
  await browser.see("order-48362", page.locator("tbody tr").first());
  await browser.press("Older");
  await browser.see("order-48062", page.locator("tbody tr").first());
  await browser.fill("Find text", '"id":48104');
  // The address has the whole state.
  await page.reload();

  await browser.see("order-48104", page.locator("tbody tr").first());
  await browser.press("Copy as command");
  await browser.see("Copied the command.");
  const command = await page.evaluate(() => navigator.clipboard.readText());
  assert.equal(
    command,
    `ringlog consume orders --server ${process.env.BOOTSTRAP} --partition 2 --from 10 --where 'value="id":48104'`,
  );
};

exports.strangeRecords = async (browser) => {
  await browser.visit("topics/strange?record=0:0");
  await browser.see(HOSTILE.replace("\u202e", "\\u202e"), panel(browser));
  await browser.follow("1");
  await browser.see("9007199254740993", panel(browser));
  await browser.press("Hex");
  await browser.see('{"id":90', panel(browser).locator("pre", { hasText: "7b 22 69 64" }));
  await browser.inspect("hex");
  await browser.press("Decoded");
  await browser.follow("3");
  await browser.see("[[[[", panel(browser));
  await browser.follow("4");
  await browser.see("[100,000]", panel(browser));
  assert.ok((await panel(browser).locator("*").count()) < 1000);
};

exports.topicSettings = async (browser) => {
  await browser.visit("topics/orders?tab=settings");
  await browser.inspect("topic-settings");
  await browser.press("Edit retention.ms");
  await browser.fill("New value", "1s");
  await browser.press("Save");
  await browser.see(/of orders will be deleted/);
  await browser.fill("New value", "12h");
  await browser.inspect("edit");
  await browser.press("Save");
  await browser.see("43200000", browser.row("this topic"));
  await browser.press("Edit retention.ms");
  await browser.page.getByLabel("Restore the default").check();
  await browser.press("Save");
  await browser.row("this topic").waitFor({ state: "detached" });
};

exports.brokerSettings = async (browser) => {
  await browser.visit("settings?q=log.retention");
  await browser.press("Edit log.retention.bytes");
  await browser.fill("New value", "5GB");
  await browser.press("Save");
  await browser.see("5000000000", browser.row("this broker"));
  await browser.inspect("settings");
};

exports.groups = async (browser) => {
  const { page } = browser;
  await browser.visit("groups");
  await browser.see("stable", browser.row("shop"));
  await browser.inspect("groups");
  await browser.follow("shop");
  await browser.see("shop-1");
  await browser.inspect("group");

  await browser.visit("groups/audit");
  await browser.press("Reset offsets");
  // Three steps from one hour is six hours, which is before the first record: all committed records come again.
  await page.getByRole("slider").focus();
  for (let step = 0; step < 3; step++) await page.keyboard.press("ArrowLeft");
  await browser.see("530", page.getByRole("dialog").getByRole("status"));
  await browser.inspect("reset");
  // After a rejection, the dialog loads a new preview.
  browser.expected = /409.*group\/reset/;
  const outdated = { status: 409, json: { error: "The preview was out of date." } };
  await page.route("**/api/group/reset", (route) => route.fulfill(outdated), { times: 1 });
  await Promise.all([page.waitForResponse(/group\/reset\?/), browser.press("Reset")]);
  await browser.see("out of date");
  await browser.press("Reset");
  await browser.see("601", page.getByRole("definition").first());

  await browser.visit("groups?q=onerror");
  await page.getByRole("link", { name: "onerror" }).click();
  await browser.see("strange/0");
  await browser.press("Delete");
  browser.expected = /404.*onerror/;
  await browser.press("Delete the group");
  await browser.row("audit").waitFor();
  assert.equal(await browser.row("onerror").count(), 0);
};

/** The broker names at most 100 groups of a topic. The groups are made up, because creating that many would be slow. */
exports.manyGroups = async (browser) => {
  const isTopic = ({ pathname }) => pathname === "/api/topic";
  const topic = await (await fetch(`${browser.origin}/api/topic?name=orders`)).json();
  const groups = Array.from({ length: 100 }, (_, at) => ({ name: `reader-${at}`, lag: 100 - at }));
  await browser.page.route(isTopic, (route) => route.fulfill({ json: { ...topic, groups, group_count: 130 } }));
  await browser.visit("topics/orders?tab=groups");
  await browser.see("The 100 groups with the largest lag are shown, of 130 in all.");
  await browser.press("Delete");
  await browser.see("and 30 more", browser.page.getByRole("dialog"));
  await browser.press("Cancel");
  await browser.page.unroute(isTopic);
};

exports.quietPages = async (browser) => {
  for (const [address, text] of [
    ["cluster", "1 of 1 up"],
    ["cluster?tab=moves", "No reassignments in progress"],
    ["transactions", "No transactions"],
    ["transactions?tab=hanging", "No hanging transactions"],
    ["quotas", "No quotas"],
    ["users", "No users"],
    ["users?tab=acls", "Authorization is disabled"],
  ]) {
    await browser.visit(address);
    await browser.see(text);
  }
  await browser.inspect("no-acls");
};

/** One broker cannot move a partition, so the answer is made up. */
exports.almostCopied = async (browser) => {
  const move = { replicas: [1], new_replicas: [2], waits_for: [], to_copy: 1000, copied: 999 };
  const json = { total: 1, rows: [{ topic: "orders", partition: 0, ...move }], gaps: [] };
  await browser.page.route("**/api/cluster/moves*", (route) => route.fulfill({ json }));
  await browser.visit("cluster?tab=moves");
  await browser.see("99%", browser.row("orders/0"));
  await browser.page.unroute("**/api/cluster/moves*");
};

/** No client library lets a transaction hang, so the answer is made up. */
exports.hangingTransaction = async (browser) => {
  const row = { topic: "orders", partition: 3, offset: 81220, producer: 7, idle_for: 7_200_000, held_back: 15_000 };
  const json = { total: 1, rows: [row], gaps: ["Left out: 1 topic that this user may not read, such as secret."] };
  await browser.page.route("**/api/transactions/hanging*", (route) => route.fulfill({ json }));
  await browser.visit("transactions?tab=hanging");
  await browser.see("15,000", browser.row("orders/3"));
  await browser.see("such as secret");
  await browser.press("abort");
  await browser.see("Copied the command, which");
  const command = await browser.page.evaluate(() => navigator.clipboard.readText());
  assert.equal(command, `ringlog txn --server ${process.env.BOOTSTRAP} abort --topic=orders -p 3 --offset 81220`);
};

exports.deadLetters = async (browser, shop) => {
  await browser.visit("letters");
  await browser.inspect("letter-topics");
  await browser.follow("dlq.payments");
  await browser.see("8 dead-letter records");
  await browser.inspect("letters");
  await browser.press("Redrive");
  await browser.inspect("redrive");
  await browser.press("Redrive");
  await browser.see("Wrote 8 records again.");
  await browser.press("Purge");
  await browser.planned("This deletes up to 8 records");
  await shop.send("dlq.payments", [{ value: "after the plan" }]);
  await browser.apply("Delete all records");
  await browser.press("Purge");
  await browser.planned("This deletes up to 1 record ");
  await browser.apply("Delete all records");
  await browser.see("No dead-letter records");

  // The broker lists an ordinary topic like this if a group has configured it as its dead-letter topic.
  const json = { topics: [{ name: "orders", groups: ["workers"], letters: null }] };
  await browser.page.route("**/api/letters", (route) => route.fulfill({ json }));
  await browser.page.route("**/api/letters/show*", (route) => route.fulfill({ json: { letters: [] } }));
  await browser.visit("letters/orders?dialog=purge");
  await browser.planned("This is not a dead-letter topic");
  await browser.page.getByRole("button", { name: "Delete all records", disabled: true }).waitFor();
  await browser.visit("topics");
  for (const path of ["**/api/letters", "**/api/letters/show*"]) await browser.page.unroute(path);
};
