// What all pages share: the keyboard, polling, and the states in which the broker is silent or allows nothing.
"use strict";

const assert = require("node:assert/strict");
const { order } = require("./seed");

const focused = (page) => page.evaluate(() => document.activeElement.id || document.activeElement.textContent.trim());

exports.keyboard = async (browser) => {
  const { page } = browser;
  await browser.visit("topics");
  await page.reload();
  await browser.see("page-views");
  await page.keyboard.press("Tab");
  assert.equal(await focused(page), "Skip to the content");
  await page.keyboard.press("Enter");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog", { name: "New topic" }).waitFor();
  await page.keyboard.press("Escape");
  await page.waitForURL(/topics$/);
  assert.equal(await focused(page), "New topic");

  await page.keyboard.press("/");
  await page.getByRole("combobox").pressSequentially("pay");
  await page.getByRole("option").nth(1).waitFor();
  await browser.inspect("search");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "payments", exact: true }).waitFor();
};

exports.hiddenTab = async ({ page }) => {
  const steps = await page.evaluate(async () => {
    const { poll } = await import("./lib/data.js");
    const show = (isHidden) => {
      Object.defineProperty(document, "hidden", { value: isHidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    };
    // Timers fire in the order of their deadlines, so a step that was due comes before this one.
    const later = () => new Promise((resolve) => setTimeout(resolve, 20));
    let steps = 0;
    const end = poll(1, async () => void steps++);
    show(true);
    // The timer of the next step is set during the first pause, so only the second one is certain to end after it.
    await later();
    await later();
    const whileHidden = steps;
    show(false);
    end();
    await later();
    return [whileHidden, steps];
  });
  assert.deepEqual(steps, [1, 2]);
};

exports.refresh = async (browser, shop) => {
  const { page } = browser;
  await browser.visit("topics/orders");
  await browser.see("order-48600");
  const row = await page.getByRole("row").filter({ hasText: "order-48600" }).elementHandle();
  const field = page.getByLabel("Jump to an offset or a time");
  await field.pressSequentially("2h");
  await page.keyboard.press("ArrowLeft");
  await page.evaluate(() => scrollTo(0, 40));
  await shop.send("orders", [order(601)]);
  await browser.see("order-48601");
  assert.equal(await page.evaluate(() => scrollY), 40);
  assert.match(await row.evaluate((row) => row.previousSibling.textContent), /order-48601/);
  await page.keyboard.press("4");
  assert.equal(await field.inputValue(), "24h");
};

exports.silentBroker = async (browser) => {
  const { page } = browser;
  await browser.visit("groups");
  await browser.see("billing");
  browser.expected = /ERR_FAILED/;
  await page.route("**/api/groups*", (route) => route.abort());
  await browser.see("The broker is not responding.");
  await browser.see("billing");
  await browser.inspect("silent");
  await page.unroute("**/api/groups*");
  await page.getByRole("alert").waitFor({ state: "detached" });
};

exports.loginAndReadOnly = async (browser) => {
  const { page } = browser;
  const session = await (await fetch(`${browser.origin}/api/session`)).json();
  await page.route("**/api/session", (route) =>
    route.request().headers().authorization === "Bearer secret"
      ? route.fulfill({ json: { ...session, user: "ann", may_write: false, why_not_write: "Changes need TLS." } })
      : route.fulfill({ status: 401, json: { error: "This port needs a login.", tokens: true } }),
  );
  browser.expected = /status of 401/;
  await browser.visit("topics");
  await page.reload();
  await browser.fill("Token", "secret");
  await browser.inspect("login");
  await browser.press("Log in");
  await browser.see("Read only. Changes need TLS.");
  assert.ok(await page.getByRole("button", { name: "New topic" }).isDisabled());
  await browser.inspect("read-only");
};
