// The overview, statistics and doctor.
import assert from "node:assert/strict";

const concern = (page, hasText) => page.locator(".concerns > li").filter({ hasText }).first();

export const stories = {
  async "the first screen has all nodes, and a chart leads to its mail"({ user, page }) {
    await page.locator(".u-over").waitFor();
    await user.row("relay3.fernway.example").waitFor();
    await user.settle();
    const chart = await page.locator(".u-over").boundingBox();
    const last = await user.row("relay3.fernway.example").boundingBox();
    assert.ok(last.y + last.height <= page.viewportSize().height, `node 3 is at ${last.y}`);
    await page.mouse.move(chart.x + chart.width * 0.75, chart.y + 50);
    await page.mouse.down();
    await page.mouse.move(chart.x + chart.width - 1, chart.y + 50, { steps: 3 });
    await page.mouse.up();
    await page.waitForURL(/messages/);
    const [, since, until] = /since:(\S+) until:(\S+)/.exec(
      new URLSearchParams(page.url().split("?")[1]).get("q"),
    );
    const hours = (Date.parse(until) - Date.parse(since)) / 3_600_000;
    assert.ok(hours >= 6 && hours <= 7, `a quarter of the day is ${hours} hours`);
    await user.row("fernway.example").waitFor();
  },

  async "a concern names its domain, and offers no retry against a rate limit"({ user, page }) {
    await user.sees(/^bakery\.example$/, concern(page, "primary"));
    const throttled = concern(page, "Too many messages");
    await user.control("Explain", throttled).waitFor();
    assert.equal(await throttled.getByRole("button").count(), 0);
  },

  async "end a pause from the overview"({ user, page, cluster }) {
    await cluster.cli("destination", "pause", "moved.example", "--for", "1h");
    const item = concern(page, "moved.example");
    assert.doesNotMatch(await item.innerText(), /UTC/);
    await user.click("Resume", item);
    await user.click("Resume");
    await item.waitFor({ state: "detached" });
  },

  async "a visitor sees the chart, also as a table"({ user }) {
    const visitor = await user.another();
    await visitor.page.goto(user.settings.tunnelUrl);
    await visitor.page.getByText("Traffic as a table").press("Enter");
    await visitor.page
      .getByRole("table", { name: "Traffic" })
      .locator("tbody tr")
      .nth(143)
      .waitFor();
    assert.equal(await visitor.page.locator(".concern-head button").count(), 0);
  },

  async "export a user's statistics"({ user, cluster }) {
    await user.go("Statistics");
    await user.click("By user");
    await user.click("billing");
    await user.sees("Accepted messages");
    const { points } = await cluster.json("stats", "--by", "user", "--name", "billing");
    const { begins, counts } = points[12];
    assert.ok(
      (await user.download("Export CSV")).includes(
        `${begins},${counts.accepted},${counts.delivered},`,
      ),
    );
  },

  async "statistics show rejected mail by reason"({ user, cluster }) {
    const outside = { localAddress: cluster.untrustedAddresses[0], host: cluster.nodes[1].host };
    await cluster.send({ from: "pat@partner.example", to: "pat@elsewhere.example" }, outside);
    await user.go("Statistics");
    await user.click("Rejected");
    await user.row("Relaying denied").waitFor();
    const { rejections } = await cluster.json("stats", "--by", "reason");
    const { count } = rejections.find(({ reason }) => reason === "relay_denied");
    assert.ok(
      (await user.download("Export CSV")).includes(`relay_denied,Relaying denied,${count},0`),
    );
    await user.click("Show the rejections");
    await user.row("pat@elsewhere.example").waitFor();
  },

  async "doctor names a missing record"({ user }) {
    await user.go("Cluster", "Doctor");
    await user.click("Run checks");
    await user.sees(/^_dmarc\.fernway-outlet\.example$/);
  },
};

export const views = ["statistics?by=destination", "statistics?by=reason"];

export const afterKill = {
  async "a dead node leads to its groups"({ user, page }) {
    await user.sees(/^relay3\.fernway\.example$/, concern(page, "no heartbeat"));
    await user.click("Show node", concern(page, "no heartbeat"));
    await user.sees("2 of 3");
    await user.click("Show groups");
    await user.sees("Unreachable", user.row("Control"));
  },
};
