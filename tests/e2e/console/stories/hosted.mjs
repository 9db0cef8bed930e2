// Hosted domains, and their recipients and aliases.
import assert from "node:assert/strict";

const DOMAIN = "garage.example";
const fileOf = (text, encoding) => ({
  File: { name: "staff.csv", mimeType: "text/csv", buffer: Buffer.from(text, encoding) },
});
const shown = (user, label) => user.scope.getByLabel(label, { exact: true }).inputValue();
const listed = async (cluster) =>
  (await cluster.cli("recipients", "export", DOMAIN)).replaceAll(`@${DOMAIN}\n`, " ").trim();

async function editRecipients(user, cluster) {
  await user.sees(/^(Only addresses that were seen here are verified|The primary \S+ accepts)/);
  await user.click("Add addresses");
  await user.fill("Addresses", `Jane Doe <jane@${DOMAIN}>\nold, #sales, typo`);
  await user.click("Add");
  await user.sees("has no recipient list yet");
  await user.enter({ "This is intended": true });
  await user.confirm();
  await user.submit("Remove", {}, { within: user.row("typo@") });
  assert.equal(await listed(cluster), '"#sales" jane old');
  assert.equal(
    await user.download("Download all"),
    await cluster.cli("recipients", "export", DOMAIN),
  );
}

async function uploadRecipients(user, cluster) {
  await user.click("Upload");
  await user.enter(fileOf(`jane@${DOMAIN}\nx@@${DOMAIN}\n`));
  await user.sees("Line 2:");
  assert.ok(await user.control("Replace the list").isDisabled());
  await user.enter(fileOf(""));
  await user.sees("would shrink from 3 to 0");
  assert.ok(await user.control("Replace the list").isDisabled());
  // As Excel saves "Unicode Text".
  const rows = Array.from({ length: 1200 }, (_, number) => `Müller\tu${number}@${DOMAIN}\r\n`);
  await user.enter(
    fileOf(
      `\ufeffName\tEmail\r\nJane\tJane@${DOMAIN}\r\nBo\tbo@inbox.example\r\n${rows.join("")}`,
      "utf16le",
    ),
  );
  assert.match(await shown(user, "Adds 1,200"), /^u0@.*and 1,100 more$/s);
  assert.equal(await shown(user, "Removes 2"), `#sales@${DOMAIN}\nold@${DOMAIN}`);
  await user.picture("upload recipients");
  await user.audit();
  await cluster.cli("recipients", "add", `late@${DOMAIN}`);
  await cluster.catchUp();
  await user.click("Replace the list");
  assert.match(await shown(user, "Removes 3"), /late@/);
  await user.confirm();
  assert.equal((await listed(cluster)).split(" ").length, 1201);
  await user.sees("These are the first 1,000.");
  await user.fill("Find a recipient", "U999@");
  await user.page.keyboard.press("Enter");
  await user.row("u999@").waitFor();
}

async function uploadAliases(user, cluster) {
  await user.click("Aliases (0)");
  await user.sees("No aliases are listed");
  await user.submit("Upload", {
    ...fileOf("info jane, u1\nparts unlisted\n"),
    "This is intended": true,
  });
  await user.sees(`jane@${DOMAIN}, u1@${DOMAIN}`, user.row("info@"));
  await user.picture("aliases");
  assert.deepEqual((await cluster.json("recipients", "check", `info@${DOMAIN}`)).targets, [
    `jane@${DOMAIN}`,
    `u1@${DOMAIN}`,
  ]);
  assert.match(await cluster.cli("audit", "list"), /web:olivia.*staff\.csv/);
}

export const stories = {
  async "host a domain, and remove it"({ user, cluster }) {
    await user.open("hosted");
    await user.click("Add domain");
    await user.fill("Domain", "florist.example");
    await user.fill(
      "Primary",
      (await cluster.json("hosted", "show", "clinic.example")).state.settings.primary,
    );
    await user.click("Add");
    await user.sees("Added florist.example.");
    await user.sees(/^no MX record leads to this cluster/);
    for (const number of [1, 2, 3]) await user.sees(`20 relay${number}.fernway.example`);
    await user.sees(/accepts postmaster@florist\.example from relay1\S+, relay2\S+, relay3/);
    await user.picture("new hosted domain");
    await user.open("hosted?domain=florist.example");
    await user.click("Remove");
    await user.fill("Type florist.example to confirm", "florist.example");
    await user.click("Remove");
    await user.sees("Removed florist.example.");
    await cluster.catchUp();
    assert.doesNotMatch(await cluster.cli("hosted", "list"), /florist/);
  },

  async "follow a forwarded message"({ user, cluster }) {
    const policy = (await cluster.json("policy", "show")).policy_text;
    const forwarding = `forwarding { domain: "fwd.example.net" secret: "srs" }
      domain_profiles { name: "members" forward: true }`;
    await cluster.cli("secret", "set", "srs", { input: "for the story" });
    await cluster.cli("policy", "apply", "-", { input: `${policy}\n${forwarding}` });
    await cluster.cli("hosted", "add", "club.example", "--primary", "none", "--profile", "members");
    const input = "chair@club.example anna@inbox.example\n";
    await cluster.cli("recipients", "import", "-", "--aliases", { input });
    await cluster.catchUp();
    await user.open("hosted?domain=club.example&check=chair");
    await user.sees(/^Aliases only$/);
    await user.sees("anna@inbox.example");
    const { id } = await cluster.send(
      { from: "joe@author.example", to: "chair@club.example", subject: "Agenda" },
      { localAddress: cluster.untrustedAddresses[0] },
    );
    const traced = () => cluster.cli("trace", id, { node: cluster.nodes[2] }).catch(() => "");
    await cluster.until(async () => (await traced()).includes("delivered"), "it is forwarded");
    await user.open(`messages?id=${id}`);
    await user.sees(/^SRS0=\S+=author\.example=joe@fwd\.example\.net$/);
    await user.sees("sent to chair@club.example");
    await cluster.cli("hosted", "remove", "club.example");
    await cluster.cli("policy", "apply", "-", { input: policy });
    await cluster.cli("secret", "remove", "srs");
  },

  async "add a recipient, and redeliver what the primary has lost"({ user, cluster }) {
    await user.open("hosted?domain=clinic.example&check=nurse");
    await user.sees("Rejected:");
    await user.click("Add addresses");
    await user.fill("Addresses", "nurse");
    await user.click("Add");
    await user.sees("Accepted:");
    const to = "nurse@clinic.example";
    await cluster.catchUp();
    await cluster.send({ to });
    const deliveries = async () =>
      (await cluster.cli("events", "--since", "1h", "--types", "delivered")).split(to).length - 1;
    await cluster.until(deliveries, "the message is delivered");
    await user.fill("Recipient", to);
    await user.click("Redeliver");
    await user.sees("Redeliver 1 message");
    await user.click("Redeliver");
    await cluster.until(async () => (await deliveries()) === 2, "it is delivered again");
  },
};

export const dialogs = {
  async "edit a domain, and upload and search its lists"({ user, cluster }) {
    const settingsOf = async (domain) =>
      (await cluster.json("hosted", "show", domain)).state.settings;
    await cluster.cli(
      "hosted",
      "add",
      DOMAIN,
      "--primary",
      (await settingsOf("clinic.example")).primary,
    );
    await user.open(`hosted?domain=${DOMAIN}&tab=recipients`);
    await user.submit("Edit", { Profile: "partners" });
    assert.equal((await settingsOf(DOMAIN)).profile, "partners");
    await editRecipients(user, cluster);
    await uploadRecipients(user, cluster);
    await uploadAliases(user, cluster);
    await cluster.cli("hosted", "remove", DOMAIN);
  },
};

export const views = [
  "hosted?domain=bakery.example",
  "hosted?domain=lawfirm.example&tab=recipients",
];
