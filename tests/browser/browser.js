// Chromium with the console in it, and the checks that every view must pass.
"use strict";

const assert = require("node:assert/strict");
const path = require("node:path");
const axe = require("axe-core");
const { chromium } = require("playwright-core");

const DESK = { width: 1280, height: 800 };
const PHONE = { width: 375, height: 760 };

/** The checks use the narrowest screens, and pictures the usual ones. */
const PICTURE_WIDTHS = { [DESK.width]: 1360, [PHONE.width]: 390 };

const FLAGS = ["--disable-gpu", "--disable-quic"];

/** Only a failure waits this long. */
const PATIENCE_MS = 60_000;

class Browser {
  /** Errors in the browser's console, exceptions, alerts, and requests to other origins. */
  faults = [];

  /** Errors that a step causes on purpose. */
  expected = null;

  async open(origin, { CHROMIUM, CONSOLE_PAGE, CONSOLE_SCREENSHOTS }) {
    this.origin = origin;
    const { key_url: keyUrl } = await (await fetch(`${origin}/api/session`)).json();
    this.screenshots = CONSOLE_SCREENSHOTS;
    this.chromium = await chromium.launch({ executablePath: CHROMIUM, args: FLAGS });
    const permissions = ["clipboard-read", "clipboard-write"];
    const page = await this.chromium.newPage({
      viewport: DESK,
      permissions,
      reducedMotion: "reduce",
      timezoneId: "Europe/Berlin",
    });
    page.setDefaultTimeout(PATIENCE_MS);
    const fault = (text) => this.expected?.test(text) || this.faults.push(text);
    page.on("console", (message) => message.type() === "error" && fault(`${message.text()} ${message.location().url}`));
    page.on("pageerror", (error) => fault(error.stack));
    page.on("dialog", (dialog) => fault(`the page shows an alert: ${dialog.message()}`) && dialog.dismiss());
    page.on(
      "request",
      (request) =>
        request.url().startsWith("data:") ||
        request.url().startsWith(`${origin}/`) ||
        request.url() === keyUrl ||
        fault(`a request for ${request.url()}`),
    );
    await page.addInitScript(axe.source);
    if (CONSOLE_PAGE) await serveFrom(CONSOLE_PAGE, page);
    this.page = page;
  }

  /** Runs the steps in their order, prints the verdict, and closes the browser and the clients of `shop`. */
  async walk(steps, shop) {
    try {
      for (const [name, step] of Object.entries(steps)) {
        console.log(name);
        await step(this, shop);
        assert.deepEqual(this.faults, []);
      }
      console.log(JSON.stringify({ steps: Object.keys(steps).length }));
    } catch (error) {
      console.log(this.faults.join("\n"), await this.page.locator("body").innerText());
      throw error;
    } finally {
      await Promise.all([this.chromium.close(), shop?.disconnect()]);
    }
  }

  /** The rows of tables that have this text. */
  row(text) {
    return this.page.getByRole("row").filter({ hasText: text });
  }

  async visit(address) {
    await this.page.goto(`${this.origin}/#/${address}`);
  }

  /** Waits until the page has this text. */
  async see(text, within = this.page) {
    await within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** Clicks a button. While a dialog is open, only its buttons count. */
  async press(name) {
    await this.#front().getByRole("button", { name, exact: true }).click();
  }

  async follow(name) {
    await this.page.getByRole("main").getByRole("link", { name, exact: true }).first().click();
  }

  async fill(label, text) {
    await this.#front().getByLabel(label, { exact: true }).fill(text);
  }

  async choose(label, option) {
    await this.#front().getByLabel(label, { exact: true }).selectOption({ label: option });
  }

  /** Waits until the plan in the open dialog has this text. */
  async planned(text) {
    await this.see(text, this.page.getByRole("region", { name: "Plan" }));
  }

  async preview(text) {
    await this.press("Preview");
    await this.planned(text);
  }

  /** Clicks the button that makes a change, and waits until its dialog has closed. */
  async apply(name) {
    await this.press(name);
    await this.page.getByRole("dialog").waitFor({ state: "detached" });
  }

  /** Each attempt decides anew, because the page can show a change before the dialog that has made it closes. */
  #front() {
    return this.page.locator("dialog[open], body:not(:has(dialog[open]))");
  }

  /** Checks the view in both themes with axe, and that it fits on a phone. */
  async inspect(name) {
    const { page } = this;
    await page.locator(".loading").first().waitFor({ state: "detached" });
    await this.#judge(`${name}-light`, {});
    await page.emulateMedia({ colorScheme: "dark" });
    await this.#judge(`${name}-dark`, { runOnly: ["color-contrast"] });
    await page.emulateMedia({ colorScheme: "light" });
    await this.#cutsNoTable(name);
    await page.setViewportSize(PHONE);
    await this.#cutsNoTable(`${name}-phone`);
    await this.#photograph(`${name}-phone`);
    const width = await page.evaluate(() => document.documentElement.scrollWidth);
    assert.ok(width <= PHONE.width, `${name} is ${width} pixels wide on a phone`);
    await page.setViewportSize(DESK);
  }

  async #cutsNoTable(name) {
    const fit = () => [...document.querySelectorAll(".scroll")].every((box) => box.scrollWidth <= box.clientWidth);
    await this.page.waitForFunction(fit).catch(() => assert.fail(`${name} cuts off a table`));
  }

  async #judge(name, options) {
    await this.#photograph(name);
    // Without preload, axe does not fetch the style sheets again.
    const run = (options) => axe.run({ ...options, preload: false, resultTypes: ["violations"] });
    const { violations } = await this.page.evaluate(run, options);
    for (const { id, nodes } of violations)
      this.faults.push(`${name}: ${id}: ${nodes[0].html}\n${nodes[0].failureSummary}`);
  }

  async #photograph(name) {
    if (!this.screenshots) return;
    const size = this.page.viewportSize();
    await this.page.setViewportSize({ ...size, width: PICTURE_WIDTHS[size.width] });
    await this.#cutsNoTable(name);
    await this.page.screenshot({ path: path.join(this.screenshots, `${name}.png`), fullPage: true });
    await this.page.setViewportSize(size);
  }
}

/** Takes the page's files from a folder and not from the binary, so that a change needs no build. */
async function serveFrom(folder, page) {
  await page.route(
    ({ pathname }) => !pathname.startsWith("/api/"),
    (route) => {
      const file = new URL(route.request().url()).pathname.replace(/\/$/, "/index.html");
      const headers = { "Content-Security-Policy": "default-src 'self'; img-src 'self' data:" };
      return route.fulfill({ path: path.join(folder, file), headers });
    },
  );
}

module.exports = { Browser };
