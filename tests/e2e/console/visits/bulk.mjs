// A node from `holdfast setup --role bulk`, with an application that uses the HTTP API.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";

const FROM = "Fernway <news@fernway.example>";
const TEMPLATE = {
  description: "The monthly letter",
  from: FROM,
  subject: "News for {{name}}",
  html: '<p>{{{name}}}, see <a href="https://fernway.example/sale">our sale</a>.</p><a href="{{unsubscribe_url}}">Unsubscribe</a>',
  allow_raw_html: true,
};
const LIST = "email,name\nada@inbox.example,Ada\nbo@inbox.example,Bo\n";

async function logIn(user, node) {
  await user.page.goto((await node.json("console")).link.url);
  await user.sidebar.waitFor();
}

const shown = (user, label) => user.scope.getByLabel(label, { exact: true }).inputValue();
const chooseList = (user) =>
  user.enter({ "CSV file": { name: "club.csv", mimeType: "text/csv", buffer: Buffer.from(LIST) } });

/** Waits until the newest mailing has ended, and returns its user and outcomes. */
function outcome(node, subject) {
  return node.until(async () => {
    const [{ user, state, counts, ...newest }] = (await node.json("mailing", "list")).mailings;
    const isDone = newest.subject === subject && state === "finished";
    return isDone && [user, counts.delivered, counts.suppressed];
  }, `${subject} has ended`);
}

/** The links to the node in the last HTML part that the address got. */
async function linksOf(address, { settings: { mailFolder, apiUrl } }, node) {
  await node.until(() => existsSync(`${mailFolder}/${address}`), `${address} has mail`);
  const html = readFileSync(`${mailFolder}/${address}`, "utf8");
  return [...html.matchAll(/(?:href|src)="https:\/\/[^/]*([^"]*)"/g)].map(([, to]) => apiUrl + to);
}

async function unsubscribe(address, user, node) {
  const link = (await linksOf(address, user, node)).find((one) => !/\/track\/|\/sale$/.test(one));
  const body = new URLSearchParams({ "List-Unsubscribe": "One-Click" });
  assert.equal((await fetch(link, { method: "POST", body })).status, 200);
}

async function write(user, subject, more = {}) {
  await user.open("new-mailing");
  await chooseList(user);
  await user.enter({
    From: FROM,
    Subject: subject,
    HTML: TEMPLATE.html.replace("{{{name}}}", "Hi"),
  });
  await user.page.waitForFunction(() => document.querySelector("option[value=shop]:checked"));
  await user.enter(more);
  await user.click("Review and send");
  await user.sees("2 recipients", user.scope);
}

export const dialogs = {
  async "a stored template is sent, and its opens and clicks are listed"({
    user,
    page,
    cluster: node,
  }) {
    await node.cli("user", "add", "shop", "--senders", "@fernway.example");
    const key = (await node.cli("user", "key", "add", "shop")).trim();
    for (const name of ["monthly", "plain"]) {
      const stored = await fetch(`${user.settings.apiUrl}/v1/templates/${name}`, {
        method: "PUT",
        headers: { authorization: `Bearer ${key}`, "content-type": "application/json" },
        body: JSON.stringify(name === "plain" ? { text: "Only text" } : TEMPLATE),
      });
      assert.equal(stored.status, 201);
    }
    await logIn(user, node);
    await user.open("senders?name=shop");
    await user.sees("The monthly letter", user.row("monthly"));
    await user.look("user with templates", user.row("plain"));
    await user.click("New mailing", user.row("plain"));
    await node.until(async () => (await shown(user, "Plain text")) === "Only text", "it is copied");
    await user.enter({ "Stored template": "monthly" });
    await node.until(async () => (await shown(user, "From")) === FROM, "the other is copied");
    assert.deepEqual([await shown(user, "Plain text"), await shown(user, "User")], ["", "shop"]);
    await chooseList(user);
    await user.enter({ "Track opens": true, "Track clicks": true });
    await user.sees("2 recipients");
    await user.look("mailing form");
    await user.submit("Review and send");
    assert.deepEqual(await outcome(node, TEMPLATE.subject), ["shop", 2, 0]);

    const tracked = async (address) =>
      (await linksOf(address, user, node)).filter((one) => one.includes("/track/"));
    const [click, open] = await tracked("ada@inbox.example");
    for (const link of [click, open, (await tracked("bo@inbox.example"))[1]])
      assert.ok((await fetch(link, { redirect: "manual" })).status < 400, link);
    const tiles = page.locator(".figure");
    await tiles.filter({ hasText: /^Clicks1/ }).waitFor();
    const tops = await tiles.evaluateAll((all) => all.map(({ offsetTop }) => offsetTop));
    assert.deepEqual([tops.length, new Set(tops).size], [8, 1], "the tiles have one row");
    await user.look("tracked mailing");
    await user.open("mailings");
    const titles = page.locator("thead th");
    await titles.getByText("Opens").waitFor();
    const opens = (await titles.allInnerTexts()).indexOf("Opens");
    await node.until(async () => {
      const cells = await user.row("News for").locator("td").allInnerTexts();
      return cells.slice(opens, opens + 2).join() === "2,1";
    }, "the list has 2 opens and 1 click");
    await user.look("tracked mailings");
    assert.match(await node.cli("mailing", "list"), /OPENS +CLICKS +NAME\n.* 2 +1 +News for/);
  },

  async "a mailing obeys the opt-outs of its sender, whatever its user and stream"({
    user,
    cluster: node,
  }) {
    await logIn(user, node);
    await unsubscribe("ada@inbox.example", user, node);
    await node.until(
      async () => (await node.json("suppression", "show", "ada@inbox.example")).entries?.length,
      "ada has opted out",
    );
    const policy = await node.cli("policy", "show");
    const orders = 'streams { name: "orders" unsubscribe_url: "https://mail.fernway.example" }';
    await node.cli("policy", "apply", "-", { input: `${policy}\n${orders}\n` });
    for (const [subject, fields, owner] of [
      ["By default", {}, "shop"],
      ["Transactional", { Stream: "orders" }, "shop"],
      ["Without a user", { User: "" }, ""],
    ]) {
      await write(user, subject, fields);
      assert.equal(await user.scope.getByRole("checkbox").count(), 0);
      await user.confirm();
      assert.deepEqual(await outcome(node, subject), [owner, 1, 1]);
    }
  },

  async "an opt-out of mail without a user stops a user's mailing"({ user, cluster: node }) {
    await logIn(user, node);
    const html = () => readFileSync(`${user.settings.mailFolder}/bo@inbox.example`, "utf8");
    await node.until(() => html().startsWith("Without a user"), "bo has that mailing");
    await unsubscribe("bo@inbox.example", user, node);
    await node.until(
      async () => (await node.json("suppression", "show", "bo@inbox.example")).entries?.length,
      "bo has opted out",
    );
    await write(user, "Preselected");
    await user.click("Close dialog");
    await user.click("Send a test");
    await user.fill("To", "bo@inbox.example");
    await user.click("Send test");
    await user.sees("The test was not sent: bo@inbox.example is suppressed (unsubscribe)");
  },

  async "few concerns leave no empty column"({ user, page, cluster: node }) {
    await logIn(user, node);
    await user.click("Hide");
    const [card, body] = [".overview-attention", ".overview-attention .card-body > *"].map((one) =>
      page.locator(one),
    );
    const checkHeight = async (name) => {
      await user.look(name);
      const [outer, inner] = [await card.boundingBox(), await body.boundingBox()];
      assert.ok(outer.height - inner.height < 130, `${inner.height} px in ${outer.height}`);
    };
    await checkHeight("overview before a pause");
    await node.cli("destination", "pause", "moved.example", "--for", "1h");
    await user.sees("moved.example", card);
    await checkHeight("overview with a pause");
  },
};
