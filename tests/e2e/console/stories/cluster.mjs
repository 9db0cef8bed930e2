// The cluster's groups, and draining and restarting its nodes.
import assert from "node:assert/strict";

const nodesOf = async (cluster, node) => (await cluster.json("cluster", "status", { node })).nodes;

const allServe = (cluster) =>
  cluster.until(
    async () => (await nodesOf(cluster)).every((one) => one.state === "UP" && one.groups_led === 4),
    "each node leads its share of the groups",
  );

export const stories = {
  async "transfer a group"({ user }) {
    await user.go("Cluster");
    await user.click("Show groups");
    await user.click("Transfer", user.row("Queue 12"));
    await user.click("Transfer");
    await user.sees(/relay\d\.fernway\.example leads group 12/);
  },

  async "follow the links to the manual"({ user, page }) {
    await user.go("Cluster");
    for (const [name, command] of [
      ["guides/cluster.md", "cluster grow"],
      ["runbooks/lost-node.md", "cluster replace"],
      ["runbooks/upgrade.md", "cluster upgrade"],
      ["guides/backup.md", "holdfast backup"],
    ]) {
      await page.getByRole("link", { name }).first().click();
      await user.sees(command, page.locator("article"));
      await page.goBack();
    }
  },
};

export const dialogs = {
  async "drain another node, which forbids a restart until it is undrained"({ user, cluster }) {
    const state = async () => (await nodesOf(cluster))[0].state;
    try {
      await user.open("cluster?node=1");
      await user.click("Drain");
      await user.sees("Drain relay1.fernway.example");
      await user.sees("Fault tolerance stays at 1.");
      await user.fill("Reason", "new disk");
      await user.picture("drain");
      await user.confirm();
      assert.equal(await state(), "DRAINING");
      assert.match(await cluster.cli("audit", "list"), /web:olivia.*node drain.*new disk/);

      await cluster.cli("node", "drain", "--node", "2");
      await user.open("cluster?node=3");
      await user.click("Restart");
      await user.sees("Node 1 (relay1.fernway.example) is drained.", user.scope);
      assert.ok(await user.control("Restart").isDisabled());
      await user.picture("restart refused");
      await user.click("Cancel");
      await user.click("Drain");
      await user.sees("Drain it although mail stops");
      await assert.rejects(cluster.cli("node", "drain", "--node", "3"), /mail would stop.*--force/);
      await cluster.cli("node", "undrain", "--node", "2");

      await user.open("cluster?node=1");
      await user.submit("Undrain");
      assert.notEqual(await state(), "DRAINING");
    } catch (error) {
      // Later stories send their mail to node 1.
      for (const id of ["1", "2"]) await cluster.cli("node", "undrain", "--node", id);
      throw error;
    }
  },

  async "restart the node that serves the console"({ user, cluster }) {
    const [, , node] = cluster.nodes;
    const { started } = (await nodesOf(cluster))[2];
    await user.open("cluster?node=3");
    await user.click("Restart");
    await user.sees("It serves this console");
    await user.sees("Fault tolerance falls from 1 to 0.");
    await user.picture("restart");
    await user.confirm();
    await user.sees("relay3.fernway.example is restarting.");
    await cluster.until(
      async () => (await nodesOf(cluster))[2].started !== started,
      "it has started",
    );
    await allServe(cluster);
    await user.sees("3 of 3");
    assert.match(await cluster.cli("audit", "list", { node }), /web:olivia.*node restart.*node 3/);
    await user.open("audit?verb=node restart");
    await user.sees("node 3 (relay3.fernway.example)");
  },
};

export const views = ["cluster?node=2", "cluster?groups=all"];
