// The queue, dead letters, quarantine, automatic actions and destinations.
import assert from "node:assert/strict";

const queued = async (cluster, ...filter) =>
  (await cluster.json("queue", "list", ...filter)).messages;

const delivered = (cluster, to) =>
  cluster.until(
    async () =>
      /"delivered"/.test(
        await cluster.cli("--output", "json", "trace", "--to", to).catch(() => ""),
      ),
    `mail to ${to} is delivered`,
  );

const pause = (cluster, domain) =>
  cluster.cli("destination", "pause", domain, "--for", "1h", "--reason", "a story");

export const stories = {
  async "retry a destination"({ user, cluster }) {
    const { id } = await cluster.send({ to: "full.box@retry.example" });
    const attempts = async () => (await cluster.json("queue", "show", id)).recipients[0].attempts;
    const isDeferred = async () =>
      (await queued(cluster, "--destination", "retry.example", "--state", "deferred")).length;
    await cluster.until(
      async () => (await attempts()) >= 1 && isDeferred(),
      "the next attempt is five minutes away",
    );
    const before = await attempts();
    await user.go("Destinations");
    await user.click("retry.example");
    await user.click("Retry now");
    await user.sees("Retry 1 message");
    await user.fill("Reason", "mailbox emptied");
    await user.click(user.scope.getByText("Equivalent command"));
    await user.sees("holdfast queue retry --destination retry.example --reason 'mailbox emptied'");
    await user.click("Retry");
    await user.sees("Retried 1 message.");
    await cluster.until(async () => (await attempts()) > before, "another attempt");
    assert.match(await cluster.cli("audit", "list", "--actor", "web:olivia"), /mailbox emptied/);
  },

  async "removing much mail takes its count, and spares later mail"({ user, cluster }) {
    await pause(cluster, "flood.example");
    await cluster.catchUp();
    const send = () => cluster.send({ to: "user@flood.example" });
    for (let round = 0; round < 17; round++) await Promise.all(Array.from({ length: 6 }, send));
    await user.go("Queue");
    await user.click("flood.example");
    await user.click("Remove");
    await user.sees("Remove 102 messages");
    const late = await send();
    await user.fill("Reason", "a loop");
    assert.ok(await user.control("Remove").isDisabled());
    await user.fill("Type 102 to confirm", "102");
    await user.click("Remove");
    await user.sees("Removed 102 messages.");
    const left = await queued(cluster, "--destination", "flood.example");
    assert.deepEqual(
      left.map((message) => message.queue_id),
      [late.id],
    );
    await cluster.cli(
      "kept",
      "purge",
      "--removed",
      "--domain",
      "flood.example",
      "--reason",
      "a story",
    );
    await cluster.cli("destination", "resume", "flood.example");
  },

  async "release one message from quarantine"({ user, cluster }) {
    const mail = {
      from: "bank@bigmail.example",
      to: "paul+bank@clinic.example",
      subject: "Your wire transfer",
    };
    const { id } = await cluster.send(mail, { localAddress: cluster.untrustedAddresses[0] });
    await user.go("Quarantine");
    await user.click(user.scope.getByLabel(`Select ${id}`));
    await user.click("Release");
    await user.sees("Release 1 message");
    await user.click("Release");
    await delivered(cluster, mail.to);
    assert.equal((await queued(cluster, "--quarantined")).length, 1);
  },

  async "quarantined mail is released only by choice, from any page"({ user, cluster }) {
    const mail = {
      from: "bank@bigmail.example",
      to: "paul+phish@clinic.example",
      subject: "Another wire transfer",
    };
    const { id } = await cluster.send(mail, { localAddress: cluster.untrustedAddresses[0] });
    await user.open(`messages?q=status:quarantined&id=${id}`);
    await user.sees("Quarantined", user.page.locator(".panel"));
    await user.scope.getByRole("button", { name: "Release" }).waitFor();
    await user.open(`queue?state=held&recipient=${encodeURIComponent(mail.to)}`);
    await user.click(/^Release/);
    await user.click(user.scope.getByLabel("Include 1 quarantined"));
    await user.click("Release");
    await delivered(cluster, mail.to);
  },

  async "undo an automatic action"({ user, cluster }) {
    await user.go("Cluster", "Automatic actions");
    await user.click("Resume", user.row("strict.example"));
    await user.fill("Reason", "we are delisted");
    await user.click("Resume");
    await user.sees(/^Resumed .*strict\.example/);
    assert.match(await cluster.cli("audit", "list", "--actor", "web:olivia"), /we are delisted/);
  },

  async "test a route and follow its dialogue"({ user, cluster }) {
    await user.open("destinations?name=followed.example");
    assert.equal(
      await user.control("Settings").getAttribute("href"),
      "#/settings?destination=followed.example",
    );
    await user.click("Test route");
    await user.click("Test");
    await user.sees("no recipient was tried");
    await user.click("Done");
    await user.click("Follow SMTP");
    await user.click("Follow");
    await user.scope.getByText("following this node").nth(2).waitFor();
    await cluster.send({ to: "user@followed.example" });
    await user.sees("RCPT TO:<user@followed.example>");
    await user.tabTo("Stop");
    await user.sees("Stopped.");
    await user.tabTo("Done");
  },

  async "pause and resume a sender's mail"({ user, cluster }) {
    await user.go("Destinations");
    await user.click("Pause delivery");
    await user.scope.getByLabel("Mail by").selectOption("Sender");
    await user.fill("Name", "o'neil@fernway.example");
    await user.fill("Reason", "wrong template");
    await user.click("Pause");
    await user.click("Resume", user.row("wrong template"));
    await cluster.until(
      async () => /o'neil/.test(await cluster.cli("destination", "list")),
      "the pause",
    );
    await cluster.send({ from: "o'neil@fernway.example", to: "user@resumed.example" });
    await user.click("Resume");
    await delivered(cluster, "user@resumed.example");
  },
};

export const dialogs = {
  async "a panel's buttons act only on the recipients that it shows"({ user, cluster }) {
    const [gone, full, second] = ["former", "full", "full2"].map((name) => `${name}@panel.example`);
    const panel = user.page.locator(".panel");
    const buttons = panel.getByRole("button", { name: /^(Remove|Bounce|Hold|Retry now)$/ });
    async function openWithoutButtons(to, shown) {
      const { id } = await cluster.send({ to });
      await cluster.until(
        async () => (await cluster.json("queue", "show", id)).recipients[0].attempts > 0,
        "the first attempt",
      );
      await user.open(`messages?q=${shown}&id=${id}`);
      await user.sees("queued for 1 other recipient", panel);
      assert.equal(await buttons.count(), 0);
      return id;
    }
    async function remove(id, addresses) {
      await user.click("Remove", panel);
      await user.sees(`This affects the mail for ${addresses.join(", ")}.`);
      await user.fill("Reason", "not needed");
      await user.confirm();
      await cluster.catchUp();
      const { copies } = await cluster.json("kept", "list", id, "--removed");
      assert.deepEqual(new Set(copies.map(({ recipient }) => recipient)), new Set(addresses));
    }
    const partlyEnded = await openWithoutButtons([gone, full], gone);
    await panel.getByLabel("Recipient", { exact: true }).selectOption(full);
    await remove(partlyEnded, [full]);
    const bothWaiting = await openWithoutButtons([full, second], second);
    await user.click("show all recipients", panel);
    await remove(bothWaiting, [full, second]);
  },

  async "a removal ends only the mail that was confirmed"({ user, cluster }) {
    for (const domain of ["counted.example", "spared.example"]) await pause(cluster, domain);
    await cluster.catchUp();
    const send = async () =>
      (await cluster.send({ to: ["user@counted.example", "user@spared.example"] })).id;
    const [late, ...ids] = await Promise.all(Array.from({ length: 12 }, send));
    await cluster.cli("queue", "hold", ...ids);
    await cluster.catchUp();
    await user.open("queue?state=held&destination=counted.example");
    await user.click("Remove");
    await user.sees("Remove 11 messages");
    await cluster.cli("queue", "hold", late);
    await user.fill("Reason", "counted");
    await user.click("Remove");
    await user.sees("Removed 11 messages.");
    await cluster.catchUp();
    const left = await queued(cluster, "--destination", "counted.example");
    assert.deepEqual(
      left.map((message) => message.queue_id),
      [late],
    );
    assert.equal((await queued(cluster, "--destination", "spared.example")).length, 12);
    await cluster.cli("queue", "remove", late, ...ids, "--purge");
    for (const domain of ["counted.example", "spared.example"])
      await cluster.cli("destination", "resume", domain);
  },

  async "the dialog that resumes delivery names the whole pause"({ user, cluster }) {
    await pause(cluster, ".corp.example");
    await cluster.catchUp();
    const { id } = await cluster.send({ to: "user@urgent.corp.example" });
    await user.open(`messages?id=${id}`);
    await user.click("Resume", user.page.locator(".panel"));
    await user.sees("Resume all subdomains of corp.example");
    await user.click("Resume");
    await user.sees("Resumed all subdomains of corp.example.");
  },

  async "filter, hold, reroute, bounce and erase"({ user, cluster }) {
    for (const domain of ["verbs.example", "via.example"]) await pause(cluster, domain);
    await cluster.catchUp();
    const to = "user@verbs.example";
    const { id } = await cluster.send({ to });
    const entry = async () => (await cluster.json("queue", "show", id)).message;
    const copies = async () => (await cluster.json("kept", "list", id)).copies;
    await user.go("Queue");
    await user.submit("Filter", { Recipient: to });
    await user.row(to).waitFor();
    await user.submit("Reroute", { "Use the route of": "via.example", Reason: "a detour" });
    assert.equal((await entry()).destination, "via.example");
    await user.submit("Hold", { Reason: "a check" });
    assert.equal((await entry()).state, "HELD");
    await user.submit("Bounce", { Reason: "sent in error" });
    assert.equal((await copies())[0].outcome, "bounced");
    await user.open("dead-letters?kind=failed");
    await user.submit("Filter", { Cause: "operator" });
    await user.row(to).waitFor();
    await user.submit("Erase all", { Reason: "on request" });
    assert.deepEqual(await copies(), []);
    for (const domain of ["verbs.example", "via.example"])
      await cluster.cli("destination", "resume", domain);
  },
};

export const views = ["destinations?name=slowmail.example", "pools?ip=198.51.100.41"];

export const afterKill = {
  async "recover a dead letter"({ user, cluster }) {
    const to = "user@recover.example";
    await pause(cluster, "recover.example");
    const id = await cluster.until(async () => (await cluster.send({ to })).id, "mail is accepted");
    await cluster.cli("queue", "remove", id, "--reason", "taken for spam");
    await cluster.cli("destination", "resume", "recover.example");
    await user.go("Dead letters");
    await user.click("Redeliver", user.row("taken for spam"));
    await user.sees("Redeliver 1 message");
    await user.fill("Reason", "it was an order");
    await user.click("Redeliver");
    await user.sees("Queued 1 message for redelivery.");
    await delivered(cluster, to);
    await user.click("Redeliveries");
    await user.sees("Done", user.row("it was an order"));
  },
};
