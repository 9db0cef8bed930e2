// Suppressions, mailings and webhooks.
import assert from "node:assert/strict";

const isSuppressed = async (cluster, address) =>
  (await cluster.cli("suppression", "list")).includes(address);
const mailings = async (cluster, name) =>
  (await cluster.json("mailing", "list")).mailings.filter((one) => one.name === name);

async function writeMailing(user) {
  const list = "Email,First Name\nada@inbox.example,Ada\nnot an address,Bo\ncy@inbox.example,Cy\n";
  await user.page
    .getByLabel("CSV file")
    .setInputFiles({ name: "club.csv", mimeType: "text/csv", buffer: Buffer.from(list) });
  await user.sees("Line 3:");
  const fields = {
    Name: "Open day",
    From: "news@fernway.example",
    Subject: "Open day, {{first_name}}",
    "Plain text": "Come along.",
    Sender: "marketing",
    Stream: "news",
  };
  for (const [label, text] of Object.entries(fields)) await user.fill(label, text);
}

async function submitMailing(user, button) {
  await user.click("Review and send");
  await user.page.getByLabel("Omit 1 invalid row").check();
  await user.click(button);
}

export const stories = {
  async "lift a suppression"({ user, cluster }) {
    const address = "o'neil+$x@inbox.example";
    await cluster.cli("suppression", "add", address);
    await user.go("Suppressions");
    await user.click("Lift", user.row(address));
    await user.fill("Reason", "ticket 77");
    await user.sees("holdfast suppression remove 'o'\\''neil+$x@inbox.example' --everybody");
    await user.click("Lift");
    await user.row(address).waitFor({ state: "hidden" });
    assert.ok(!(await isSuppressed(cluster, address)));
    assert.match(await cluster.cli("audit", "list"), /web:olivia.*ticket 77/);
  },

  async "lift the suppressions of a domain"({ user, page, cluster }) {
    const rows = Array.from({ length: 120 }, (_, number) => `u${number}@outage.example\n`);
    await cluster.cli("suppression", "import", "-", "--cause", "unknown_recipient", {
      input: rows.join(""),
    });
    await cluster.cli("suppression", "add", "left@outage.example", "--cause", "unsubscribe");
    await user.go("Suppressions");
    await user.fill("Address or domain", "outage.example");
    await page.keyboard.press("Enter");
    await user.sees("100 of 121");
    await user.click("Lift all matching");
    await user.fill("Reason", "their outage");
    await user.sees("120 suppressions");
    assert.ok(await user.control("Lift").isDisabled());
    await user.fill("Type 120 to confirm", "120");
    await user.click("Lift");
    await user.sees("Lifted 120 suppressions");
    assert.ok(await isSuppressed(cluster, "left@outage.example"));
  },

  async "pause a mailing and export its failures"({ user, cluster }) {
    await user.go("Mailings");
    await user.click("Winter sale");
    await user.click("Pause");
    await user.fill("Reason", "wrong price");
    await user.click("Pause");
    await user.sees("The mailing is paused");
    const [{ id, state, counts }] = await mailings(cluster, "Winter sale");
    assert.equal(state, "paused");
    const file = await user.download("Export failures");
    assert.match(file, /^former\.reader@inbox\.example,bounced,.*550/m);
    assert.equal(file.trim().split("\r\n").length, 1 + counts.bounced + counts.suppressed);
    await cluster.cli("mailing", "resume", id);
  },

  async "test a new mailing"({ user, cluster }) {
    await user.go("Mailings");
    await user.click("New mailing");
    await writeMailing(user);
    await user.click("Send a test");
    await user.fill("To", "proof@inbox.example");
    await user.click("Send test");
    await user.click("Follow its delivery");
    await user.sees("Finished");
    await cluster.until(
      async () => (await mailings(cluster, "test of Open day"))[0]?.counts.delivered === 1,
      "the test is delivered",
    );
  },

  async "schedule a mailing, which a second attempt does not repeat"({ user, cluster }) {
    const day = new Date(Date.now() + 2 * 86_400_000).toISOString().slice(0, 10);
    await user.open("new-mailing");
    await writeMailing(user);
    await user.page.getByLabel("Time zone").selectOption("UTC");
    await user.fill("Start (UTC)", `${day}T09:00`);
    await submitMailing(user, "Schedule");
    await user.sees(`${day} 09:00:00`, user.page.getByRole("main"));
    await user.page.getByLabel("Time zone").selectOption("Europe/Berlin");
    await user.sees(new RegExp(`${day} 1[01]:00:00`));

    await user.open("new-mailing");
    await writeMailing(user);
    await submitMailing(user, "Send");
    await user.sees("already submitted");
    const found = await mailings(cluster, "Open day");
    assert.deepEqual(
      found.map((one) => [one.state, one.counts.accepted, one.start_at]),
      [["scheduled", 2, `${day}T09:00:00Z`]],
    );
  },

  async "add and edit a webhook; a refusal keeps the input"({ user, page, cluster }) {
    const settingsOf = async (name) =>
      (await cluster.json("webhook", "list")).webhooks.find((one) => one.name === name)?.settings;
    await user.go("Webhooks");
    await user.click("Add webhook");
    await user.fill("Name", "desk");
    await user.fill("URL", (await settingsOf("crm")).url);
    await user.fill("Events", "bouncd");
    await page.keyboard.press("Enter");
    await user.sees("bouncd", page.getByRole("alert"));
    await user.fill("Events", "bounced");
    await page.keyboard.press("Enter");
    await user.sees("whsec_");
    await user.click("Done");
    await user.click("desk");
    await user.click("Edit");
    await user.fill("Stream", "news");
    await page.keyboard.press("Enter");
    await cluster.until(
      async () => (await settingsOf("desk"))?.stream === "news",
      "the stream is set",
    );
    assert.deepEqual((await settingsOf("desk")).types, ["bounced"]);
  },
};

export const views = [
  async function mailing(user) {
    await user.go("Mailings");
    await user.click("Winter sale");
  },
  "new-mailing",
  "webhooks?name=crm",
];

export const afterKill = {
  async "add a suppression by keyboard alone"({ user, page, cluster }) {
    // A change that is sent during an election has an unknown outcome.
    const address = "typed@inbox.example";
    await cluster.until(
      () => cluster.cli("suppression", "list").catch(() => false),
      "all groups have leaders",
    );
    await user.tabTo("Suppressions", user.sidebar);
    await user.tabTo("Add suppression");
    await page.locator("dialog[open] :focus").waitFor();
    await page.keyboard.type(address);
    await user.tabTo("Suppress");
    await user.row(address).waitFor();
    assert.ok(await isSuppressed(cluster, address));
    await user.sees("Add suppression", page.locator(":focus"));
    await page.keyboard.type("/former.customer@bigmail.example\n");
    await user.row("former.customer@bigmail.example").waitFor();
  },
};
