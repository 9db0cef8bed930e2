// A browser for browser.py: headless Chromium by playwright-core. Each line of the standard input is a
// question, and gets a line for an answer: {"value": ...} or {"error": ...}. Its end ends the browser.
//
//   node browser.js CHROMIUM
"use strict";
const readline = require("node:readline");
const { source: axe } = require("axe-core");
const { chromium } = require("playwright-core");

const FLAGS = [
  "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
  "--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1",
];
const WAIT_MS = 60000;
const pages = [];

const verbs = {
  // Gives the page's number. `at`: what its clock shows.
  async open(browser, { url, at, ...options }) {
    const context = await browser.newContext(options);
    const page = await context.newPage();
    const seen = { requests: [], problems: [] };
    page.on("request", (request) => seen.requests.push(request.url()));
    page.on("pageerror", (error) => seen.problems.push(String(error)));
    page.on("dialog", (dialog) => {
      seen.problems.push(`a dialog: ${dialog.message()}`);
      dialog.dismiss();
    });
    // What the page says itself, such as a broken Content-Security-Policy; answers that are no 200 are not its fault.
    page.on("console", (message) => {
      if (message.type() === "error" && !message.text().startsWith("Failed to load resource")) {
        seen.problems.push(message.text());
      }
    });
    if (at) await page.clock.setFixedTime(new Date(at));
    await page.goto(url);
    return pages.push({ page, seen }) - 1;
  },
  eval: (_, { number, code }) => pages[number].page.evaluate(code),
  // Not by waitForFunction(), which a page's own security policy may stop.
  async wait(_, { number, code }) {
    const end = Date.now() + WAIT_MS;
    while (!(await pages[number].page.evaluate(code))) {
      if (Date.now() > end) throw new Error(`not within ${WAIT_MS / 1000} s`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  },
  press: (_, { number, key }) => pages[number].page.keyboard.press(key),
  reload: async (_, { number }) => void (await pages[number].page.reload()),
  dark: (_, { number, is }) => pages[number].page.emulateMedia({ colorScheme: is ? "dark" : "light" }),
  seen: async (_, { number }) => pages[number].seen,
  picture: async (_, { number, path, height }) => {
    const { page } = pages[number];
    const clip = height ? { x: 0, y: 0, width: page.viewportSize().width, height } : undefined;
    await page.screenshot({ path, fullPage: true, clip });
  },
  // What axe-core finds wrong: "RULE: what, at ELEMENT".
  async check(_, { number }) {
    const { page } = pages[number];
    await page.evaluate(axe);
    const { violations } = await page.evaluate(() => window.axe.run());
    return violations.flatMap(({ id, help, nodes }) =>
      nodes.map((node) => `${id}: ${help}, at ${node.html}: ${node.failureSummary}`));
  },
  close: (_, { number }) => pages[number].page.context().close(),
};

async function main() {
  const browser = await chromium.launch({ executablePath: process.argv[2], args: FLAGS });
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const { verb, ...question } = JSON.parse(line);
    let answer;
    try {
      answer = { value: (await verbs[verb](browser, question)) ?? null };
    } catch (error) {
      answer = { error: String(error) };
    }
    process.stdout.write(`${JSON.stringify(answer)}\n`);
  }
  await browser.close();
}

main();
