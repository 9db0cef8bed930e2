// Suppressions, mailings and webhooks.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";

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
    User: "marketing",
    Stream: "news",
  };
  await user.enter(fields);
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
    await user.scope.getByText("Equivalent command").click();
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
    await user.enter({ URL: "ftp://127.0.0.1/events", Bounced: true });
    await page.keyboard.press("Enter");
    await user.scope.getByRole("alert").waitFor();
    await user.fill("URL", (await settingsOf("crm")).url);
    await user.enter({ "Allow unencrypted HTTP to other machines": true });
    await page.keyboard.press("Enter");
    await user.sees("whsec_");
    await user.click("Done");
    await user.click("desk");
    await user.click("Edit");
    await user.enter({ Stream: "news" });
    await user.scope.getByLabel("URL", { exact: true }).press("Enter");
    await cluster.until(
      async () => (await settingsOf("desk"))?.stream === "news",
      "the stream is set",
    );
    assert.deepEqual((await settingsOf("desk")).types, ["bounced"]);
  },
};

export const dialogs = {
  async "preview a mailing for each row; a missing unsubscribe URL is one error"({
    user,
    page,
    cluster,
  }) {
    await user.open("new-mailing");
    await writeMailing(user);
    await user.enter({
      Name: "Only previewed",
      HTML: '<h1>Dear {{first_name}}</h1><p>Our doors open at ten.</p><script>alert(1)</script><img src="https://inbox.example/x">',
    });
    await user.click("Preview");
    const frame = page.frameLocator('iframe[sandbox=""]');
    await user.sees("Dear Ada", frame);
    await user.click("Next recipient");
    await user.sees("Dear Cy", frame);
    await user.sees("Open day, Cy");
    await user.sees("Not loaded: 1 remote image.");
    await user.picture("mailing preview");
    await user.click("Close dialog");
    assert.deepEqual(await mailings(cluster, "Only previewed"), []);

    await user.fill("Plain text", "{{unsubscribe_url}}");
    await user.click("Review and send");
    await user.sees("no unsubscribe URL");
    assert.equal((await user.scope.innerText()).match(/no unsubscribe URL/g).length, 1);
    await user.picture("no unsubscribe URL");
    await user.click("Edit streams");
    await page.waitForURL(/settings\?tab=streams/);
  },

  async "resume and cancel a mailing"({ user, cluster }) {
    const spring = async () => (await mailings(cluster, "Spring catalogue"))[0];
    const { id, counts } = await spring();
    await cluster.cli("mailing", "pause", id);
    await user.go("Mailings");
    await user.click("Spring catalogue");
    await user.submit("Resume");
    assert.equal((await spring()).state, "scheduled");
    await user.submit("Cancel mailing", { [`Type ${counts.waiting} to confirm`]: counts.waiting });
    assert.equal((await spring()).state, "cancelled");
  },
};

export const views = [
  async function throttledMailing(user, cluster) {
    const limit = 'destinations { destination: "slow.example" message_rate: "100/1d" }';
    const policy = (await cluster.json("policy", "show")).policy_text;
    await cluster.cli("policy", "apply", "-", { input: `${policy}\n${limit}` });
    await cluster.catchUp();
    const people = Array.from({ length: 60 }, (_, number) => `p${number}@slow.example`);
    const text = `${tmpdir()}/mailing.txt`;
    writeFileSync(text, "Hello");
    const options =
      "--subject Slow --from news@fernway.example --user marketing --stream news --no-wait";
    const { mailing } = await cluster.json(
      "mailing",
      "send",
      "--list",
      "-",
      "--text",
      text,
      ...options.split(" "),
      { input: ["email", ...people].join("\n") },
    );
    await user.open(`mailings?id=${mailing.id}`);
    const limited = await user.control("Destination's rate limit").getAttribute("href");
    assert.equal(limited, "#/settings?destination=slow.example");
    await user.sees(/^in 1\d h/);
  },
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
