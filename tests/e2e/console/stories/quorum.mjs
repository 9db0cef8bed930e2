// The console on the last of three nodes.
import assert from "node:assert/strict";

export const withoutQuorum = {
  async "every page loads, and names the cause once"({ user, page }) {
    for (const title of await user.sidebar.locator("li a:visible").allInnerTexts()) {
      await user.control(title, user.sidebar).click();
      await user.settle();
      await page.getByRole("alert").getByText("No quorum since").waitFor();
    }
  },

  async "a new session reads the queue and the audit log"({ user, cluster }) {
    const other = await user.another();
    await other.open(`login/${(await cluster.json("console")).link.token}`);
    await other.go("Queue");
    await other.row("slowmail.example").waitFor();
    await other.go("Administrators", "Audit log");
    await other.row("admin add").waitFor();
    await other.sees("Control group: it has no known leader");
  },

  async "a change fails, and says why"({ user, cluster }) {
    await user.go("Suppressions");
    await user.click("Add suppression");
    await user.fill("Address", "refused@inbox.example");
    await user.click("Suppress");
    await user.sees("no known leader", user.scope);
    const audit = await cluster.cli("audit", "list").catch(({ stdout }) => stdout);
    assert.deepEqual([audit.includes("olivia"), audit.includes("refused@")], [true, false]);
  },
};
