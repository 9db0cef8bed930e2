// Three nodes that `setup` and `grow` have made, with a shared name and a delivered test mail.
import assert from "node:assert/strict";

async function logIn(user, cluster) {
  await user.page.goto((await cluster.json("console", { node: cluster.nodes[2] })).link.url);
  await user.sidebar.waitFor();
}

export const dialogs = {
  async "the checklist outlasts the test mail, and a user gets the shared name"({ user, cluster }) {
    await logIn(user, cluster);
    await user.page.locator(".steps .done", { hasText: "Deliver a first message" }).waitFor();
    await user.picture("smarthost overview");
    await user.submit("Add user", { Name: "shop" });
    await user.row("587").waitFor();
    await user.picture("client settings");
    const rows = await user.scope.locator("tbody tr").allInnerTexts();
    assert.deepEqual(rows.map((row) => row.split(/\s+/, 2).join(":")).sort(), [
      "relay.fernway.example:465",
      "relay.fernway.example:587",
    ]);
    const auth = { user: "shop", pass: await user.copied("password") };
    await cluster.catchUp();
    const server = { host: "relay.fernway.example", port: 587, ignoreTLS: false, auth };
    assert.ok((await cluster.send({ to: "jane@inbox.example" }, server)).id);
  },

  async "the sidebar has twelve entries until another feature is used"({ user, page, cluster }) {
    await logIn(user, cluster);
    const entries = user.sidebar.locator("li a, summary").filter({ visible: true });
    await page.waitForFunction(() => localStorage.getItem("holdfast.pages-in-use") !== null);
    assert.equal(await entries.count(), 12);
    await user.click(user.sidebar.getByText("More features"));
    await user.go("Suppressions");
    await user.settle();
    await user.picture("more features");
    await user.audit();
    await user.open("settings?tab=other");
    await user.control("Reply rules").waitFor();
    await user.picture("unused settings");
    await user.click("Dead letters");
    await user.sees("7d (default)");
    await user.open("suppressions");
    await user.click("Add suppression");
    await user.fill("Address", "gone@inbox.example");
    await user.confirm();
    await user.sidebar.locator("div > ul", { hasText: "Suppressions" }).waitFor();
  },

  async "a printer outside the trusted networks, and then its rule"({ user, page, cluster }) {
    await logIn(user, cluster);
    const rule =
      'rules { name: "printer" rewrite_sender: "scans@fernway.example" redirect_to: "desk@inbox.example" }';
    const input = `${(await cluster.json("policy", "show")).policy_text}\n${rule}`;
    await cluster.cli("policy", "apply", "-", { input });
    const scan = () => cluster.send({ from: "mfp@printer.local", to: "ann@inbox.example" });
    assert.equal((await scan()).id, undefined);
    await user.search("from:mfp@printer.local");
    await user.click(user.row("Rejected"));
    await user.sees("What to do");
    await user.picture("rejected printer");
    await user.click("Trusted networks");
    await user.click("Edit Trusted networks");
    await user.fill("Trusted networks", "127.0.0.1\n10.231.0.254");
    await user.click("Review changes");
    await user.click("Apply");
    await user.sees("is in force");
    await cluster.catchUp();
    const { id } = await scan();
    await user.open(`messages?q=${id}&id=${id}`);
    const fact = (hasText) => page.locator(".facts > div", { hasText });
    await user.sees("mfp@printer.local", fact("Original sender"));
    await user.sees("printer", fact("Rules"));
    await user.sees("relay1.fernway.example", fact("Node"));
    await user.sees("A rule redirected it from ann@inbox.example.");
    await user.picture("rewritten mail");
  },

  async "the lines under Ports are no drift, and open a port when edited"({ user, page, cluster }) {
    await logIn(user, cluster);
    await user.open("settings?tab=ports");
    await user.sees(/^Ports of relay1.*relay2.*relay3/);
    await user.sees("Console", user.row(":7443"));
    await user.click(page.getByText("Lines for the cluster file"));
    await user.picture("ports");
    const lines = await user.copied("lines");
    await cluster.cli("apply", "-", "--dry-run", { input: lines });
    const input = lines.replace(/}$/, 'listeners { address: "0.0.0.0:2587" } }');
    await cluster.cli("apply", "-", { input });
    await logIn(user, cluster);
    await user.open("settings?tab=ports");
    await user.sees(/^Ports of relay1.*relay2.*relay3/);
    await user.sees("SMTP", user.row("0.0.0.0:2587"));
  },
};
