// Logins, administrators, senders and sending domains.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

const PASSWORD = "correct horse battery";

function totp(secret, secondsAhead = 0) {
  const now = `--now=@${Math.floor(Date.now() / 1000) + secondsAhead}`;
  return execFileSync("oathtool", ["--totp", "--base32", now, secret], { encoding: "utf8" }).trim();
}

/** The text beside a copy button. */
const copied = (user, what) =>
  user.control(`Copy the ${what}`).locator("xpath=../code").innerText();

/** Sends as a user, to a domain whose mail stays queued. */
const sendAs = (cluster, user, pass) =>
  cluster.send(
    { to: "jane@parked.example" },
    { auth: { user, pass }, ignoreTLS: false, tls: { rejectUnauthorized: false } },
  );

export const stories = {
  async "invitation and login with TOTP as help desk"({ user }) {
    await user.go("Administrators");
    await user.click("Add administrator");
    await user.fill("Name", "hanna");
    await user.scope.getByLabel("Role").selectOption("helpdesk");
    await user.click("Add");
    const hanna = await user.another();
    await hanna.page.goto(await copied(user, "link"));
    const secret = await copied(hanna, "key");
    await hanna.fill("New password", PASSWORD);
    await hanna.fill("Repeat it", PASSWORD);
    await hanna.fill("Code", totp(secret, 600));
    await hanna.click("Save and log in");
    await hanna.sees(/code is wrong/);
    await hanna.audit();
    await hanna.fill("Code", totp(secret));
    await hanna.click("Save and log in");
    await hanna.click("Account: hanna", hanna.page);
    await hanna.sees("helpdesk");
    await Promise.all([hanna.page.waitForEvent("load"), hanna.click("Log out", hanna.page)]);

    await hanna.open("senders");
    await hanna.fill("Code", totp(secret, 30));
    await hanna.logIn("hanna", PASSWORD);
    assert.ok(await hanna.control("Suspend").isDisabled());
    await hanna.click("Login blocks");
    assert.ok(await hanna.control("Unblock all").isEnabled());
    await user.click("Done");
    await user.open("audit?actor=hanna");
    await user.sees("hanna, with a new TOTP secret");
  },

  async "an ended session keeps the URL and the draft"({ user, cluster }) {
    const password = await cluster.addAccount("ravi", "operator");
    const ravi = await user.another();
    await ravi.open("administrators?tab=revoked");
    await ravi.logIn("ravi", password);
    await ravi.click("Revoke a certificate");
    await ravi.fill("Name", "lost-laptop");
    await ravi.page.context().clearCookies();
    await ravi.page.keyboard.press("Enter");
    const login = ravi.page.getByRole("dialog", { name: "Your session has ended" });
    await login.getByLabel("Password").fill(password);
    await ravi.click("Log in", login);
    await login.waitFor({ state: "hidden" });
    await ravi.click("Revoke");
    await ravi.sees("web:ravi", ravi.row("lost-laptop"));
  },

  async "a login link works once"({ user, cluster }) {
    const { url } = (await cluster.json("console", "--local")).link;
    const root = await user.another();
    await root.page.goto(url);
    await root.control(/^Account: /, root.page).waitFor();
    assert.equal(new URL(root.page.url()).hash, "#/");
    await root.page.goto(url);
    await root.sees(/already used/);
    await root.audit();
  },

  async "add a sender and limit it"({ user, cluster }) {
    await user.open("senders");
    await user.click("Add user");
    await user.fill("Name", "scanner");
    await user.fill("May send as", "scans@fernway.example");
    await user.click("Add user");
    const password = await copied(user, "password");
    await user.open("senders?name=scanner");
    await user.click("Edit");
    await user.fill("Rate limit", "50/1h");
    await user.click("Save");
    await user.sees("0 of 50 in 1h");
    await cluster.catchUp();
    assert.match((await sendAs(cluster, "scanner", password)).reply, /^55\d .*shop@fernway/);
  },

  async "stop a sender and hold its mail"({ user, cluster }) {
    await cluster.cli("user", "add", "kiosk", "--password-stdin", { input: PASSWORD });
    await cluster.cli("destination", "pause", "parked.example", "--for", "1h", "--reason", "story");
    const send = () => sendAs(cluster, "kiosk", PASSWORD);
    assert.ok((await send()).id);
    await cluster.catchUp();
    await user.go("Senders");
    await user.click("Suspend", user.row("kiosk"));
    await user.sees("(now 1 message)");
    assert.ok((await send()).id);
    await user.fill("Reason", "phished");
    await user.click("Suspend");
    await user.sees("Suspended kiosk, and held 2 messages.");
    const held = await cluster.cli("queue", "list", "--user", "kiosk", "--state", "held");
    assert.equal(held.match(/^[0-9A-Z]{16} /gm).length, 2);
    await user.go("Audit log");
    await user.sees("web:olivia", user.row("phished"));
    await cluster.catchUp();
    assert.equal((await send()).id, undefined);
    await cluster.cli("queue", "remove", "--user", "kiosk", "--purge", "--reason", "story");
    await cluster.cli("destination", "resume", "parked.example");
    await cluster.cli("user", "remove", "kiosk");
  },

  async "add a sending domain and copy its DNS record"({ user, cluster }) {
    await user.go("Sending domains");
    await user.click("Add domain");
    await user.fill("Domain", "Garden.example");
    await user.click("Create key");
    await user.sees("v=DKIM1");
    const zone = await user.download("Download records");
    await user.click("Check DNS");
    await user.sees("DMARC");
    await cluster.catchUp();
    const [record] = (await cluster.json("dkim", "list", "garden.example")).keys[0].records;
    await user.sees(record.value);
    assert.ok(zone.includes(`${record.name}. IN TXT ${record.zone_value}\n`), zone);
  },
};

export const views = ["senders?name=shop", "sending-domains?name=fernway-outlet.example"];
