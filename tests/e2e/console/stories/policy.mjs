// The policy and secrets.
import assert from "node:assert/strict";

const limit = (domain) => `\ndestinations { destination: "${domain}" connections_max: 1 }\n`;

/** Returns the policy before the change. */
async function addLimit(cluster, domain) {
  const before = await cluster.json("policy", "show");
  await cluster.cli("policy", "apply", "-", "--reason", `limit ${domain}`, {
    input: before.policy_text + limit(domain),
  });
  await cluster.catchUp();
  return before;
}

export const stories = {
  async "roll back the policy"({ user, cluster }) {
    const before = await addLimit(cluster, "mistake.example");
    await user.go("Settings");
    await user.click("History");
    await user.click(`Version ${before.version.version}`);
    await user.click("Roll back to this version");
    await user.sees(/^-.*mistake\.example/);
    await user.audit();
    await user.click("Roll back");
    await user.sees("is in force");
    await cluster.until(
      async () => (await cluster.json("policy", "show")).policy_text === before.policy_text,
      "the earlier text is back",
    );
  },

  async "edit the policy while somebody else changes it"({ user, page, cluster }) {
    await user.open("settings?tab=text");
    await page.getByLabel("Policy text").press("Control+End");
    await page.keyboard.insertText('\ndestinations { destination: "mine.example" connections_m');
    await page.locator(".cm-lintRange-error").waitFor();
    // Typing has opened the list. An open list ignores clicks while Ctrl+Space refreshes it.
    const option = page.getByRole("option", { name: /^connections_max/ });
    await option.waitFor();
    await page.keyboard.press("Escape");
    await option.waitFor({ state: "hidden" });
    await page.keyboard.press("Control+Space");
    await user.click(option);
    await page.keyboard.insertText("2 }");
    await user.sees(/^Valid$/);

    await user.click("Review changes");
    await user.sees(/^\+.*mine\.example/);
    await addLimit(cluster, "theirs.example");
    await user.tabTo("Apply");
    await user.sees("version", user.scope.getByRole("alert"));
    await page.keyboard.press("Escape");
    await user.sees(/^\+.*theirs\.example/);
    await user.click("Add them to my draft");
    await user.click("Review changes");
    await user.sees(/^\+.*mine\.example/, user.scope);
    await user.tabTo("Apply");
    await cluster.until(
      async () => /"mine.example"\s+connections_max: 2/.test(await cluster.cli("policy", "show")),
      "the draft is applied",
    );
    assert.match(await cluster.cli("policy", "show"), /theirs\.example/);
  },

  async "set a secret, which is never shown"({ user, page }) {
    await user.go("Settings");
    await user.click("Secrets");
    await user.click("Set secret");
    await user.fill("Name", "ses-eu");
    await user.fill("Value", "hush-hush");
    assert.doesNotMatch(await page.innerText("body"), /hush/);
    await user.click("Set secret");
    await user.sees("web:olivia", user.row("ses-eu"));
  },
};

export const dialogs = {
  async "discard a draft, and remove a secret"({ user, page, cluster }) {
    await user.open("policy");
    await page.getByLabel("Policy text").press("Control+Home");
    await page.keyboard.insertText("# a draft\n");
    await user.submit("Discard");
    await page.getByText("# a draft").waitFor({ state: "hidden" });
    await cluster.cli("secret", "set", "obsolete", { input: "x" });
    await user.click("Secrets");
    await user.submit("Remove", {}, { within: user.row("obsolete") });
    await cluster.catchUp();
    assert.doesNotMatch(await cluster.cli("secret", "list"), /obsolete/);
  },
};

// By the links of 0.5.0.
export const views = ["policy", "policy?tab=history&version=2", "policy?tab=secrets"];
