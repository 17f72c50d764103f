// The pages about this process: overview, clients, shards, host and bench.
"use strict";

const http = require("node:http");
const os = require("node:os");

exports.overview = async (browser) => {
  await browser.visit("");
  await browser.see("Deleted the topic returns.");
  await browser.inspect("overview");
  await browser.page.getByRole("link", { name: "topic orders" }).first().click();
  await browser.page.getByRole("heading", { name: "orders" }).waitFor();
};

exports.clients = async (browser) => {
  await new Promise((resolve) => http.get(`http://${process.env.BOOTSTRAP}/`).on("error", resolve));
  await browser.visit("clients");
  await browser.see("shop-1");
  await browser.inspect("clients");
  await browser.fill("Filter clients", "checkout");
  await browser.page.getByText("shop-1").first().waitFor({ state: "detached" });
  await browser.see("checkout");
  await browser.follow("Rejected");
  await browser.see(/HTTP/);
  await browser.inspect("refused");
};

exports.shards = async (browser) => {
  await browser.visit("shards");
  await browser.see("Shard 1");
  await browser.inspect("shards");
  await browser.page.getByRole("link", { name: "strange/0" }).click();
  await browser.see("large number");
};

exports.host = async (browser) => {
  await browser.visit("host");
  await browser.see(os.release());
  await browser.inspect("host");
  // A well-tuned host has no finding, and so no fix to copy.
  const copy = browser.page.getByRole("button", { name: "Copy" });
  if ((await copy.count()) > 0) {
    await copy.first().click();
    await browser.see("Copied");
  }
};

exports.bench = async (browser) => {
  await browser.visit("bench");
  await browser.press("New run");
  await browser.fill("Seconds", "60");
  await browser.fill("Records per second", "200");
  await browser.press("Start");
  // A line with two points is drawn while the run goes on.
  await browser.page.locator('.plot path[d*="L"]:not(.area)').first().waitFor({ state: "attached" });
  await browser.press("Stop");
  await browser.see("stopped", browser.page.getByRole("table"));
  await browser.inspect("bench");
};
