// What all pages share: lost answers, missing scripts, foreign pages and unusual text.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";

const LONG_ADDRESS = `${"w".repeat(64)}@${`${"w".repeat(60)}.`.repeat(2)}${"w".repeat(59)}.example`;

export const stories = {
  async "a lost answer is neither a success nor repeated"({ user, page, cluster }) {
    let calls = 0;
    await page.route("**/SuppressionAdd", async (route) => {
      calls++;
      await route.fetch();
      await route.abort("connectionreset");
    });
    await user.go("Suppressions");
    await user.click("Add suppression");
    await user.fill("Address", "lost@inbox.example");
    await user.click("Suppress");
    await user.sees("The outcome is unknown");
    assert.ok(await user.control("Suppress").isDisabled());
    await user.click("audit log");
    await user.sees("web:olivia", user.row("suppression add"));
    assert.match(await cluster.cli("suppression", "list"), /lost@inbox/);
    assert.equal(calls, 1);
  },

  async "a dialog stays open while its outcome is pending"({ user, page }) {
    await user.go("Suppressions");
    await user.click("Add suppression");
    await user.fill("Address", "pending@inbox.example");
    const sent = new Promise((resolve) => page.route("**/SuppressionAdd", resolve));
    await user.click("Suppress");
    const route = await sent;
    await page.keyboard.press("Escape");
    await page.goBack();
    assert.ok(await user.control("Close dialog").isDisabled());
    await route.continue();
    await page.locator("dialog").waitFor({ state: "detached" });
  },

  async "a failed export says so"({ user, page }) {
    await user.go("Administrators", "Audit log");
    await user.settle();
    await page.route("**/AuditList", (route) => route.abort());
    await user.click("Export CSV");
    await user.sees("Nothing was exported");
    await user.click("Close dialog");
    await page.locator("dialog").waitFor({ state: "detached" });
  },

  async "a change that the browser sends again is refused"({ user, page }) {
    await page.route("**/SuppressionAdd", async (route) => {
      await route.fetch();
      await route.continue();
    });
    await user.go("Suppressions");
    await user.click("Add suppression");
    await user.fill("Address", "twice@inbox.example");
    await user.click("Suppress");
    await user.sees("The outcome is unknown");
  },

  async "stale data stays, with links to the other nodes"({ user, page, cluster }) {
    await user.go("Mailings");
    await user.row("Spring catalogue").waitFor();
    await page.route("**/rpc/**", (route) => route.abort("connectionrefused"));
    await page.waitForEvent("requestfailed", (request) => request.url().endsWith("ListMailings"));
    await user.sees(/Last updated .* ago/);
    assert.equal(
      await user.control("Open relay1.fernway.example").getAttribute("href"),
      `${cluster.nodes[0].url}#/mailings`,
    );
    await user.row("Spring catalogue").waitFor();
    await page.unrouteAll();
    await page.getByText("Last updated").waitFor({ state: "hidden" });
  },

  async "a missing script offers a reload"({ user, page }) {
    await page.route("**/WebhooksPage-*", (route) => route.fulfill({ status: 404 }), { times: 1 });
    await user.go("Webhooks");
    await user.click("Reload");
    await user.row("crm").waitFor();
    user.problems = user.problems.filter((text) => !text.includes("dynamically imported module"));
  },

  async "a page on another port changes nothing"({ user, page, cluster }) {
    const url = `${cluster.url}rpc/holdfast.admin.SuppressionTable/SuppressionAdd`;
    const post = async ([url, address]) => {
      const body = JSON.stringify({ entries: [{ address, owner: "*" }] });
      const headers = { "content-type": "application/json", "connect-protocol-version": "1" };
      for (const mode of ["cors", "no-cors"]) {
        await fetch(url, { method: "POST", credentials: "include", mode, headers, body }).catch(
          () => {},
        );
      }
    };
    // With the console's scheme and host, so that the browser sends the cookie.
    const pem = readFileSync(user.settings.authority);
    const server = createServer({ cert: pem, key: pem }, (_, reply) => reply.end("Another site"));
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const foreign = await page.context().newPage();
    try {
      await foreign.goto(`https://127.0.0.1:${server.address().port}/`);
      await foreign.evaluate(post, [url, "foreign@inbox.example"]);
    } finally {
      await foreign.close();
      server.close().closeAllConnections();
    }
    await page.evaluate(post, [url, "own@inbox.example"]);
    const list = await cluster.cli("suppression", "list");
    assert.deepEqual([list.includes("own@"), list.includes("foreign@")], [true, false]);
  },

  // The audits of the sidebar's pages then include this address.
  async "long addresses, markup and formulas stay text"({ user, cluster }) {
    assert.equal(LONG_ADDRESS.length, 254);
    const { id, reply } = await cluster.send({
      from: LONG_ADDRESS,
      to: [LONG_ADDRESS, `${"w".repeat(64)}@slowmail.example`],
      subject: "w".repeat(200),
    });
    assert.ok(id, reply);
    await cluster.cli("suppression", "add", LONG_ADDRESS, "--note", "=1+1 <b>x</b>\u202e");
    await user.go("Suppressions");
    await user.sees("=1+1 <b>x</b><U+202E>");
    assert.match(await user.download("Export CSV"), /,'=1\+1/);
  },
};

export const views = [
  async function longAddress(user, cluster) {
    await cluster.cli("suppression", "add", LONG_ADDRESS);
    await user.open(`suppressions?q=${LONG_ADDRESS}`);
    await user.click("Lift");
  },
];
