// The changes that need only one broker. They follow schema-steps.js, whose subjects they use.
"use strict";

const assert = require("node:assert/strict");

const gone = (locator) => locator.waitFor({ state: "detached" });

exports.users = async (browser) => {
  const { page } = browser;
  const requests = [];
  const note = (request) => requests.push([request.url(), request.postData() ?? ""]);
  page.on("request", note);
  await browser.visit("users");
  await browser.press("New user");
  await browser.fill("Name", "ann");
  await browser.press("Generate");
  const password = await page.getByLabel("Password", { exact: true }).inputValue();
  assert.match(password, /^[0-9a-f]{32}$/);
  // The Enter key only previews, however often it is pressed.
  for (const _ of [1, 2]) {
    await page.getByLabel("Name", { exact: true }).press("Enter");
    await browser.planned("The user can do everything");
  }
  assert.ok(!requests.flat().some((text) => text.includes(password)));
  await browser.apply("Create");
  await browser.see("SCRAM-SHA-512", browser.row("ann"));
  page.off("request", note);
  assert.ok(!requests.some(([url]) => url.includes(password)) && !page.url().includes(password));

  await browser.press("Set password of ann");
  await browser.fill("New password", "another one");
  await browser.planned("This replaces the password of ann");
  await browser.inspect("password");
  await browser.apply("Set the password");
  await browser.press("Delete ann");
  await browser.planned("This deletes the password of ann.");
  await browser.apply("Delete the user");
  await browser.see("No users");
};

exports.quotas = async (browser) => {
  await browser.visit("quotas");
  await browser.press("Set a quota");
  await browser.fill("User", "shop");
  await browser.fill("Limit", "10");
  await browser.preview("only 10 bytes per second");
  await browser.inspect("quota");
  // A plan is for the form as it was.
  await browser.fill("Limit", "10MB");
  await browser.page.getByRole("button", { name: "Save", disabled: true }).waitFor();
  await browser.preview("10 MB/s");
  await browser.apply("Save");
  await browser.press("Edit produce of shop");
  await browser.fill("Limit", "25MB");
  await browser.preview("10 MB/s");
  await browser.apply("Save");
  await browser.see("25 MB/s", browser.row("shop"));
  await browser.press("Remove produce of shop");
  await browser.planned("This removes the quota.");
  await browser.apply("Remove");
  await browser.see("No quotas");
};

const REFUND = { type: "record", name: "Refund", fields: [{ name: "amount", type: "Money" }] };
const withField = (field) => JSON.stringify({ ...REFUND, fields: [...REFUND.fields, field] }, null, 2);

exports.lifeOfASubject = async (browser) => {
  const { page } = browser;
  await browser.visit("schemas");
  await browser.press("New subject");
  await browser.fill("Subject", "refunds-value");
  await browser.fill("Schema", JSON.stringify(REFUND));
  await browser.fill("References", "money");
  await browser.press("Preview");
  await browser.see("NAME=SUBJECT:VERSION", page.getByRole("alert"));
  await browser.fill("References", "Money=money:1");
  await browser.preview("version 1 of refunds-value");
  await browser.apply("Register");

  await browser.press("New version");
  await browser.fill("Schema", withField({ name: "reason", type: "string" }));
  browser.expected = /status of 409/;
  await browser.press("Preview");
  await browser.see("incompatible", page.getByRole("alert"));
  await browser.fill("Schema", withField({ name: "reason", type: "string", default: "" }));
  await browser.preview("passes the BACKWARD compatibility check");
  await browser.see("reason", page.locator(".added"));
  await browser.inspect("register");
  await browser.apply("Register");
  await page.getByRole("heading", { name: "Version 2", exact: true }).waitFor();

  await browser.press("Settings");
  await browser.choose("Compatibility", "FULL");
  await browser.choose("Validation", "STRICT");
  await browser.preview("will reject records");
  await browser.inspect("subject-settings");
  await browser.apply("Save");
  await browser.see("STRICT", page.getByRole("definition"));

  await browser.press("Delete");
  await browser.planned("soft-deletes 1 version");
  await browser.apply("Delete");
  await browser.see("deleted", page.getByRole("table"));
  await page.getByRole("heading", { name: "Version 1", exact: true }).waitFor();
  await browser.press("Delete");
  await browser.choose("Versions to delete", "All versions");
  await browser.apply("Delete");
  await browser.see("deleted", page.locator(".heading"));
  await browser.press("Delete");
  await browser.choose("Versions to delete", "All versions");
  await browser.planned("permanently deletes 2 versions");
  await browser.inspect("delete-subject");
  // The page may ask for the subject once more while it is deleted.
  browser.expected = /404.*refunds-value/;
  await browser.apply("Delete permanently");
  await browser.row("money").waitFor();
  await gone(browser.row("refunds-value"));
};

exports.recordsWithASchema = async (browser) => {
  const { page } = browser;
  await browser.visit("topics/customers");
  await browser.press("Produce");
  await browser.see("encoded with the subject's schema");
  await browser.fill("Key", "c-bob");
  await browser.fill("Value", '{"name": "Bob", "credit": 4711}');
  browser.expected = /status of 400/;
  await browser.press("Produce");
  await browser.see("does not fit customers-value version 3", page.getByRole("alert"));
  await browser.fill("Value", '{"name": "Bob", "credit": {"cents": 4711}}');
  await browser.inspect("produce-schema");
  await browser.apply("Produce");

  await browser.fill("Find text", "4711");
  await gone(browser.row("c-ann"));
  await browser.see("4711", browser.row("c-bob"));
  await gone(page.getByRole("button", { name: "Copy as command" }));
  await browser.fill("Find text", "");
  await browser.fill("Find field", "credit.cents=42");
  await gone(browser.row("c-bob"));
  await browser.see("Ann", browser.row("c-ann"));
  await browser.inspect("find-field");
};

exports.emptyTopic = async (browser) => {
  await browser.visit("topics/payments");
  await browser.press("Empty");
  await browser.planned("have not been read by 1 group: billing");
  await browser.page.getByRole("button", { name: "Delete the records", disabled: true }).waitFor();
  await browser.fill("Type the name of the topic to confirm", "payments");
  await browser.inspect("empty");
  await browser.apply("Delete the records");
  await browser.see("No records here");
};
