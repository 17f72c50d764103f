// The pages of the schema registry.
"use strict";

const assert = require("node:assert/strict");
const { HOSTILE } = require("./seed");

const SHOWN = HOSTILE.replace("\u202e", "\\u202e");

async function registry(method, path, body) {
  const options = { method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const answer = await fetch(`http://${process.env.REGISTRY}/${path}`, options);
  assert.ok(answer.ok, await answer.text());
}

function register(subject, fields, name, references) {
  const schema = JSON.stringify({ type: "record", name, fields });
  return registry("POST", `subjects/${encodeURIComponent(subject)}/versions`, { schema, references });
}

exports.schemas = async (browser, shop) => {
  const { page } = browser;
  await browser.visit("schemas");
  await browser.see("No subjects are visible to you");

  const money = [{ name: "Money", subject: "money", version: 1 }];
  const [name, credit] = [
    { name: "name", type: "string" },
    { name: "credit", type: "Money" },
  ];
  await register("money", [{ name: "cents", type: "long" }], "Money");
  await register("customers-value", [name, credit], "Customer", money);
  await register("customers-value", [name, credit, { name: "fax", type: "string", default: "" }], "Customer", money);
  await register("customers-value", [name, credit, { name: "mail", type: "string", default: "" }], "Customer", money);
  await register(`-${HOSTILE}`, [{ ...name, doc: HOSTILE }], "Strange");
  await registry("DELETE", `subjects/${encodeURIComponent(`-${HOSTILE}`)}`);
  await registry("PUT", "config/customers-value", { compatibility: "BACKWARD_TRANSITIVE", validation: "ID" });
  await shop.send("customers", [{ key: "c-ann", value: Buffer.from("\0\0\0\0\x02\x06Ann\x54"), partition: 0 }]);

  await page.reload();
  await browser.see("deleted", browser.row(SHOWN));
  await browser.inspect("schemas");
  await browser.follow(`-${SHOWN}`);
  await browser.see("<img src=//example.org/x", page.locator("pre"));
  await browser.press("Copy as command");
  await browser.see("Copied the command.");
  const command = await page.evaluate(() => navigator.clipboard.readText());
  assert.match(command, /^ringlog schema show --server \S+ --version 1 --deleted -- \$'-\\x3cimg [^']*'$/);

  await browser.visit("topics/customers?key=c-ann");
  await browser.row("c-ann").getByRole("link").click();
  await browser.follow("schema 2");
  await page.getByRole("heading", { name: "Version 1", exact: true }).waitFor();
  await browser.inspect("subject");
  await browser.follow("3");
  await browser.press("Changes");
  await browser.see("fax", page.locator(".removed"));
  await browser.see("mail", page.locator(".added"));
  await browser.inspect("schema-changes");
  await page.getByLabel("From version").selectOption("1");
  await page.reload();
  await browser.see("1 line added, 0 removed");
  await browser.follow("money");
  await browser.see("Referenced by");
};
