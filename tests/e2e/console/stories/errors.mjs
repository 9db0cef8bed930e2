// Wrong input: the error is at its field, in the console's words, and its remedy is a button.
import assert from "node:assert/strict";

const HOOK = "http://127.0.0.1:9/";
const PAUSE = { Name: "errors.example", Reason: "a test" };

/** By route and button: valid input, then each field's wrong input and the error for it. */
const DIALOGS = [
  [
    "destinations",
    "Pause delivery",
    PAUSE,
    {
      Name: ["<b>x</b> y", /^Invalid destination <b>x<\/b> y: /],
      Duration: ["90d", /^Invalid duration 90d: /],
    },
  ],
  [
    "suppressions",
    "Add suppression",
    { Address: "a@errors.example" },
    {
      Address: ["nobody", /address/],
    },
  ],
  [
    "senders",
    "Add user",
    { Name: "errors" },
    {
      Name: ["two words", /name/],
      "From networks": ["10.0.0.0/99", /10\.0\.0\.0\/99/],
      "Rate limit": ["fast", /fast/],
      Contact: ["nobody", /contact|address/],
    },
  ],
  [
    "sending-domains",
    "Add domain",
    { Domain: "errors.example" },
    {
      Domain: ["two words", /domain/],
      Selector: ["a b", /selector/],
      "Delegate to zone": ["a b", /domain/],
    },
  ],
  [
    "webhooks",
    "Add webhook",
    { Name: "errors", URL: HOOK },
    {
      Name: ["a/b", /^Invalid webhook name/],
      URL: ["http://hooks.example/", /only https is allowed beyond loopback\./],
    },
  ],
  [
    "hosted",
    "Add domain",
    { Domain: "errors.example", Primary: "[127.0.0.1]:9" },
    {
      Domain: ["two words", /domain/],
      Primary: ["a b:c", /primary/],
      Contact: ["nobody", /contact|address/],
    },
  ],
  [
    "settings?tab=secrets",
    "Set secret",
    { Name: "errors", Value: "x" },
    {
      Name: ["a/b", /^Invalid secret name/],
      Expires: ["2020-01-01", /in the past/],
    },
  ],
  [
    "administrators",
    "Add administrator",
    { Name: "errors" },
    {
      Name: ["olivia", /^Account olivia already exists\./],
    },
  ],
];

/** Submits the open dialog, and returns the error that describes the field. */
async function errorAt(user, label, input) {
  for (const [name, text] of Object.entries(input)) await user.fill(name, text);
  await user.scope.locator("button[type=submit]").click();
  const field = user.scope
    .getByLabel(label, { exact: true })
    .and(user.page.locator("[aria-invalid]:focus"));
  const [id] = (await field.getAttribute("aria-describedby")).split(" ");
  assert.equal(await field.inputValue(), input[label]);
  return user.page.locator(`[id="${id}"]`);
}

const wrongInput = ([route, button, valid, mistakes]) => [
  `wrong input at ${route}`,
  async ({ user }) => {
    await user.open(route);
    await user.click(button);
    let input = valid;
    for (const [label, [text, expected]] of Object.entries(mistakes)) {
      const error = await errorAt(user, label, { ...input, [label]: text });
      assert.match(await error.innerText(), expected);
      assert.doesNotMatch(await error.innerText(), /`|--[a-z]|holdfast /);
      input = { [label]: valid[label] ?? "" };
    }
  },
];

export const dialogs = {
  ...Object.fromEntries(DIALOGS.map(wrongInput)),

  async "follow the remedy of an error"({ user, page, cluster }) {
    await cluster.cli("dkim", "add", "taken.example", "--selector", "one");
    await cluster.catchUp();
    await user.open("sending-domains");
    await user.click("Add domain");
    const error = await errorAt(user, "Selector", { Domain: "taken.example", Selector: "one" });
    await user.audit();
    await user.picture("error with remedy");
    await user.click("Show sending domain", error);
    await user.sees("taken.example", page.locator("h1"));
    await cluster.cli("dkim", "remove", "taken.example");
  },

  async "a pause of an unused next hop warns"({ user, cluster }) {
    await user.open("destinations");
    await user.submit("Pause delivery", { "Mail by": "next-hop", ...PAUSE });
    await user.sees(/^No route or hosted domain names errors\.example/);
    await cluster.cli("destination", "resume", "--next-hop", PAUSE.Name);
  },

  async "resume a mailing from a message that it delays"({ user, cluster }) {
    const domain = "remedy.example";
    await cluster.cli("destination", "pause", domain, "--for", "1h", "--reason", "a test");
    const content = ["--text", import.meta.filename, "--subject", "Remedy"];
    const sender = ["--from", "news@fernway.example", "--user", "marketing", "--stream", "news"];
    const said = await cluster.cli(
      "mailing",
      "send",
      "--list",
      "-",
      "--no-wait",
      ...content,
      ...sender,
      { input: `email\nann@${domain}\n` },
    );
    const queued = async () =>
      (await cluster.json("queue", "list", "--destination", domain)).messages?.[0]?.queue_id;
    const id = await cluster.until(queued, "the message is queued");
    await cluster.cli("mailing", "pause", /\b[0-9A-Z]{16}\b/.exec(said)[0], "--reason", "a test");
    await cluster.cli("destination", "resume", domain);
    await user.open(`messages?q=${id}&id=${id}`);
    await user.submit("Resume", {}, { within: user.page.locator(".panel") });
    await user.sees(/^Resumed mailing /);
    await cluster.until(async () => !(await queued()), "the message is delivered");
  },
};
