// Walks through the console of a real broker in Chromium. `tests/clients/client_matrix.rs` starts it.
//
//   BOOTSTRAP, ADMIN     the addresses of an empty broker
//   CHROMIUM             the path of the browser
//   CONSOLE_SCREENSHOTS  a folder for pictures of every view: light, dark, and on a phone
//   CONSOLE_PAGE         a folder from which the page is loaded, instead of from the binary
"use strict";

const assert = require("node:assert/strict");
const { Browser } = require("./browser");
const { seed } = require("./seed");

const STEPS = {
  ...require("./view-steps"),
  ...require("./cluster-steps"),
  ...require("./node-steps"),
  ...require("./frame-steps"),
};

async function main() {
  const browser = new Browser();
  const [shop] = await Promise.all([
    seed(process.env.BOOTSTRAP),
    browser.open(`http://${process.env.ADMIN}`, process.env),
  ]);
  try {
    for (const [name, step] of Object.entries(STEPS)) {
      console.log(name);
      await step(browser, shop);
      assert.deepEqual(browser.faults, []);
    }
    console.log(JSON.stringify({ steps: Object.keys(STEPS).length }));
  } catch (error) {
    console.log(browser.faults.join("\n"), await browser.page.locator("body").innerText());
    throw error;
  } finally {
    await Promise.all([browser.chromium.close(), shop.disconnect()]);
  }
}

main().catch((error) => {
  console.log(error);
  process.exit(1);
});
