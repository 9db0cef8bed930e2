// A node without a policy, accounts or mail.
import assert from "node:assert/strict";
import { Cluster } from "../cluster.mjs";
import { DESKTOP, PHONE } from "../user.mjs";

export const dialogs = {
  async "the checklist leads from an empty node to a delivery"({ user }) {
    const settings = { ...user.settings, ...user.settings.empty };
    const node = new Cluster(settings);
    const root = await user.another({}, settings);
    // Visitors get the overview only without a proxy.
    await root.page.route("**/overview.json", async (route) =>
      route.fulfill({ json: await (await fetch(`${node.nodes[0].url}overview.json`)).json() }),
    );
    await root.open();
    await root.sees("log in for the first steps");
    await root.open(`login/${(await node.json("console", "--local")).link.token}`);
    await root.sees("0 of 6 done");
    await root.picture("first run");
    const last = await root.control("Show messages").boundingBox();
    assert.ok(last.y + last.height < DESKTOP.height, "the list is not on the first screen");
    for (const size of [PHONE, DESKTOP]) {
      await root.page.setViewportSize(size);
      await root.settle();
      await root.audit();
    }
    const overviewSays = async (text) => {
      await root.open();
      await root.sees(text);
    };

    await root.click("Add administrator");
    await root.enter({ Name: "ada", Role: "operator" });
    await root.click("Add");
    await root.sees("no secrets key");
    await node.cli(...(await root.copied("command")).split(" ").slice(1));
    await node.until(
      () =>
        node.cli("secret", "set", "probe", { input: "x" }).then(
          () => true,
          () => false,
        ),
      "the node has read its key",
    );
    await root.confirm();
    await overviewSays("1 of 6 done");
    await root.click("Add hosted domain");
    await root.click("Close dialog");
    await root.open();
    await root.submit("Add user", { Name: "shop" });
    await overviewSays("2 of 6 done");
    await root.submit("Add sending domain", { Domain: "first.example" });
    await overviewSays("The key of first.example signs once");
    // Somebody else creates the first policy while this change is on its way.
    await root.page.route(
      "**/PolicyApply",
      async (call) => {
        const input = `routes { destination: "*" next_hop: "${settings.provider}" }`;
        await node.cli("policy", "apply", "-", { input });
        await call.continue();
      },
      { times: 1 },
    );
    await root.click("Set address");
    await root.click("Edit Postmaster address");
    await root.fill("Postmaster address", "it@first.example");
    await root.click("Review changes");
    await root.sees("changes to version 0 ");
    await root.click("Apply");
    await root.sees("Somebody else has applied a newer version");
    await root.sees("changes to version 1 ");
    await root.click("Apply");
    await root.sees("Version 2 is in force");
    await overviewSays("Mail leaves through smtp.provider.example.");
    await root.sees("Reports of problems go to it@first.example.");
    await root.sees("4 of 6 done");
    await node.send({ to: "jane@inbox.example" });
    await root.sees("5 of 6 done");
    await root.click("Hide");
    await root.page.reload();
    for (const one of [root, user]) {
      await one.page.locator(".u-over").waitFor();
      assert.equal(await one.page.getByText("First steps").count(), 0);
    }
  },
};
