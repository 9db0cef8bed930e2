import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";

const PIXEL =
  "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==";
const PAUSED = "reader@oldmail.example";

const panel = (user) => user.page.locator(".panel");
const openRow = (user, text) => user.click(user.row(text).locator("time"));

async function reaches(cluster, query, count = 1) {
  // On the console's node, because its search does not poll.
  const node = cluster.nodes[2];
  await cluster.until(
    async () =>
      (await cluster.json("trace", query, { node }).catch(() => {}))?.messages.length === count,
    query,
  );
}

/** With the session of `user`. */
const callApi = (user, method, request) =>
  user.page.evaluate(
    async ([url, body]) => {
      const headers = { "content-type": "application/json", "connect-protocol-version": "1" };
      return (await fetch(url, { method: "POST", headers, body })).json();
    },
    [`rpc/holdfast.admin.${method}`, JSON.stringify(request)],
  );

/** Everything in it that could load something names `url`. */
const activeHtml = (url) => `<html><head>
<meta http-equiv="refresh" content="0;url=${url}/refresh">
<link rel="stylesheet" href="${url}/sheet"><link rel="preconnect" href="${url}">
<style>@import "${url}/import"; h1 { color: rgb(1, 2, 3); background: url(${url}/css) }</style>
</head><body background="${url}/body"><h1>Your parcel</h1>
<script>fetch("${url}/script")</script>
<img src="${url}/image" srcset="${url}/set 1x" onerror="fetch('${url}/error')">
<img src="cid:logo@shop" alt="Logo"><iframe src="${url}/frame"></iframe>
<svg><image href="${url}/svg"/></svg><video poster="${url}/poster"></video>
<p style="background: url('${url}/style')"><a href="${url}/link" ping="${url}/ping">Track it</a></p>
<form action="${url}/form"><button>Confirm</button></form></body></html>`;

export const stories = {
  async "explain a bounce"({ user, cluster }) {
    const to = "former.buyer@bigmail.example";
    const { id } = await cluster.send({ to, subject: "=Your refund" });
    await reaches(cluster, `${id} status:bounced`);
    await user.search("form:shop");
    await user.sees("did you mean from?");
    await user.search(`Former Buyer <${to}>`);
    await openRow(user, "Your refund");
    await user.sees(/^Bounced by mx1\.bigmail\.example at .* Europe\/Berlin: “550 5\.1\.1 </);
    await user.sees("The address does not exist.", panel(user));
    await user.sees("What to do", panel(user));
    assert.match(
      await user.download("Export CSV"),
      new RegExp(`${id},.*,'=Your refund,.*,bounced,550 `),
    );
  },

  async "find a rejection"({ user, cluster }) {
    const outside = { localAddress: cluster.untrustedAddresses[0], host: cluster.nodes[1].host };
    const { reply } = await cluster.send(
      { from: "pat@partner.example", to: "pual@lawfirm.example" },
      outside,
    );
    await cluster.until(
      async () => (await cluster.json("trace", "pual").catch(() => {}))?.rejections.length,
      "the rejection is recorded",
    );
    await user.search("pual");
    await openRow(user, "Rejected");
    await user.sees(reply, panel(user));
    await user.sees("relay2.fernway.example", panel(user));
    await user.sees("Check the spelling", panel(user));
  },

  async "redeliver a message"({ user, cluster }) {
    await cluster.send({ to: "paul@lawfirm.example", subject: "Deed of sale", text: "Clause 7" });
    await reaches(cluster, "subject:deed status:delivered");
    await user.search("subject:deed");
    await openRow(user, "Deed of sale");
    await user.sees(/^Delivered to mail\.lawfirm\.example at .*, on the first attempt\.$/);
    await user.click("Show content");
    await user.sees("Clause 7");
    await user.click("Close dialog");
    await user.click("Redeliver");
    await user.fill("Reason", "deleted by mistake");
    await user.click("Redeliver");
    await user.sees("Queued 1 message for redelivery.");
    await reaches(cluster, "subject:deed status:delivered", 2);
  },

  async "stop and continue a long search"({ user, page }) {
    // An empty page: only next_page_token (field 2), with an id above all mail.
    const body = Buffer.from("\x12\x100ZZZZZZZZZZZZZZZ");
    let calls = 0;
    let resolve;
    const stopped = new Promise((done) => {
      resolve = done;
    });
    await page.route(
      "**/Trace",
      async (route) => {
        if (++calls === 2) await stopped;
        await route.fulfill({ contentType: "application/proto", body });
      },
      { times: 2 },
    );
    await user.search("jnae");
    await user.click("Stop");
    const answered = page.waitForEvent("requestfinished", (request) =>
      request.url().endsWith("/Trace"),
    );
    resolve();
    await answered;
    await user.settle();
    await user.sees("The search is not finished");
    await user.click("Search older mail");
    await user.row("jnae@lawfirm.example").waitFor();
  },

  async "the preview loads and runs nothing"({ user, page, cluster }) {
    let connections = 0;
    const recorder = createServer((socket) => {
      connections++;
      socket
        .on("error", () => {})
        .once("data", () => socket.end("HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\n\r\nSeen"));
    }).unref();
    await once(recorder.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${recorder.address().port}`;
    const subject = `<img src=${url}/subject>`;
    const attachments = [
      { filename: "logo.png", content: PIXEL, encoding: "base64", cid: "logo@shop" },
      { filename: "bill.html", content: "<p>Bill" },
    ];
    const { id } = await cluster.send({ to: PAUSED, subject, html: activeHtml(url), attachments });
    await reaches(cluster, id);
    const accesses = async () => (await cluster.cli("audit", "list")).split(id).length - 1;
    await user.open(`messages?q=${id}&id=${id}`);
    await user.sees(subject, panel(user));
    assert.equal(await accesses(), 0);

    await user.click("Show content");
    const frame = page.frameLocator('iframe[sandbox=""]');
    assert.equal(
      await frame.locator("h1").evaluate((h1) => getComputedStyle(h1).color),
      "rgb(1, 2, 3)",
    );
    await cluster.until(
      () => frame.getByAltText("Logo").evaluate((image) => image.naturalWidth === 1),
      "the attached image is shown",
    );
    assert.equal(await frame.locator("script, form, iframe, [href], [onerror]").count(), 0);
    await frame.getByText("Track it").click();
    await user.click(page.getByText("1 link, disabled"));
    await user.sees(`${url}/link`);
    await user.audit();
    assert.equal(await user.download(/^bill\.html/), "<p>Bill");
    await user.click("Headers");
    await user.sees(/Received: from/);
    assert.equal(await user.download("Download"), await cluster.cli("queue", "cat", id, "--body"));
    assert.equal(await accesses(), 2);
    assert.equal(connections, 0);
    // Chromium reports `onerror` when the sanitizer parses it, and Playwright's listeners in the frame.
    const expected =
      /^Executing inline event handler .*'script-src 'self''|^Blocked script execution in 'about:srcdoc'/;
    assert.deepEqual(
      user.problems.splice(0).filter((text) => !expected.test(text)),
      [],
    );

    await (await user.another()).page.goto(url);
    assert.ok(connections > 0, "the browser can reach the recorder");
    recorder.close();
    await cluster.cli("queue", "remove", id, "--purge", "--reason", "end of the story");
  },

  async "malformed and large mail is not rendered"({ user, cluster }) {
    const envelope = { from: "shop@fernway.example", to: PAUSED };
    for (const [raw, shown] of [
      [
        "Content-Type: multipart/mixed; boundary=a\r\n\r\n--b\r\nStray text\r\n",
        /--b\s+Stray text/,
      ],
      [
        `Subject: Scan\r\n\r\n${`${"x".repeat(900)}\r\n`.repeat(12_000)}`,
        "only the headers are shown",
      ],
    ]) {
      const { id } = await cluster.send({ envelope, raw });
      await reaches(cluster, id);
      await user.open(`messages?q=${id}&id=${id}`);
      await user.sees(id, panel(user));
      await user.click("Show content");
      await user.sees(shown);
      assert.ok((await user.download("Download")).endsWith(raw.split("\r\n\r\n")[1]));
      await cluster.cli("queue", "remove", id, "--purge", "--reason", "end of the story");
    }
  },
};

export const dialogs = {
  async "the answer is for the searched recipient, and follows a redelivery"({ user, cluster }) {
    const [got, gone, corrected] = ["erna", "former.clerk", "clerk"].map(
      (name) => `${name}@four.example`,
    );
    const { id } = await cluster.send({ to: [gone, got], subject: "Invoice 20417" });
    await reaches(cluster, `${id} status:bounced`);
    // The bare code can occur in a Message-ID or a port.
    const refusal = /550 5\.1\.1/;
    for (const query of [got, "erna 20417"]) {
      await user.search(query);
      await panel(user).waitFor({ state: "hidden" });
      await user.click(got);
      await user.sees(/^For erna@four\.example: Delivered .* has 1 other recipient\.$/);
      assert.doesNotMatch(await panel(user).innerText(), refusal);
    }
    await panel(user).getByLabel("Recipient").selectOption(gone);
    await user.sees(refusal, panel(user));
    await user.submit("Redeliver", { "Deliver to": corrected });
    await user.sees(/Bounced .* Sent again to clerk@four\.example at .*, and delivered/);
    assert.match(
      await cluster.cli("trace", id, { node: cluster.nodes[2] }),
      new RegExp(`redelivery .* to ${corrected} instead of ${gone} +delivered`),
    );
    await user.click("Redeliver");
    await user.sees("This mail was redelivered before.");
    assert.ok(
      await user.scope.getByLabel("Send it once more").evaluate((box) => box.validity.valueMissing),
    );
    await user.picture("a second redelivery");
    await user.click("Cancel");
    await user.click(corrected, panel(user));
    await user.sees("Redelivery of", panel(user));
    await user.click("Search syntax");
    await user.sees("status:rejected");
  },

  async "paused mail names the pause, and is resumed from its panel"({ user, cluster }) {
    await cluster.cli(
      "destination",
      "pause",
      "moving.example",
      "--for",
      "12h",
      "--reason",
      "they move",
    );
    await cluster.catchUp();
    const { id } = await cluster.send({ to: "ida@moving.example" });
    await reaches(cluster, id);
    await user.open("queue?destination=moving.example");
    await user.sees("Paused", user.row("ida@"));
    await user.click("ida@moving.example");
    await user.sees(/Delivery is paused until .* It is sent when the pause ends\.$/);
    assert.doesNotMatch(await panel(user).innerText(), /Retry now|holdfast|`/);
    await user.picture("paused mail");
    await user.submit("Resume", {}, { within: panel(user) });
    await reaches(cluster, `${id} status:delivered`);
  },

  async "waiting mail has its cause, and its reply as received"({ user, cluster }) {
    const { id } = await cluster.send({ to: "jane+late@bakery.example" });
    await user.open("queue?destination=bakery.example");
    await user.sees(/^(Delayed|Deferred)$/, user.row("jane+late@"));
    await user.click("jane+late@bakery.example");
    await user.sees(/primary server is unreachable\. It is sent when that server returns\./);
    await user.sees(/^The primary \S+ is (down|unreachable) since .* leaves? when it returns\./);
    await user.picture("mail for a primary that is down");
    await cluster.cli("queue", "remove", id, "--purge", "--reason", "end of the story");
    await user.open("messages?q=to:@strict.example");
    await openRow(user, "554 5.7.1");
    await user.sees(/“554 5\.7\.1 Service unavailable/, panel(user));
  },

  async "the help desk redelivers only to the original recipient"({ user, cluster }) {
    const { id } = await cluster.send({ to: "former.desk@four.example" });
    await reaches(cluster, `${id} status:bounced`);
    const desk = await user.another();
    await desk.logIn("hilda", await cluster.addAccount("hilda", "helpdesk"));
    await desk.open(`messages?q=${id}&id=${id}`);
    const elsewhere = await callApi(desk, "Kept/RedeliverBegin", {
      selection: { queue_ids: [id] },
      to: "hilda@four.example",
    });
    assert.equal(elsewhere.code, "permission_denied");
    await desk.click("Redeliver");
    await desk.sees("Redeliver 1 message");
    assert.equal(await desk.scope.getByLabel("Deliver to").count(), 0);
    await desk.click("Redeliver");
    await desk.sees(/A redelivery to former\.desk@four\.example at .* did not arrive/);
  },

  async "two people redeliver the same bounce"({ user, cluster }) {
    const { id } = await cluster.send({ to: "former.twice@four.example" });
    await reaches(cluster, `${id} status:bounced`);
    await user.open(`messages?q=${id}&id=${id}`);
    await user.click("Redeliver");
    await user.sees("Redeliver 1 message");
    const { job } = await callApi(user, "Kept/RedeliverBegin", {
      selection: { queue_ids: [id] },
      to: "twice@four.example",
    });
    await callApi(user, "Kept/RedeliverStep", { job });
    await user.sees(/Sent again .* and delivered/);
    await user.click("Redeliver");
    await user.sees("Nothing was queued.");
    await user.sees("This mail was redelivered before.");
    const desk = await user.another();
    await desk.logIn("hedda", await cluster.addAccount("hedda", "helpdesk"));
    const again = await callApi(desk, "Kept/RedeliverBegin", { selection: { queue_ids: [id] } });
    assert.equal(again.code, "permission_denied");
  },

  async "continue a redelivery"({ user, cluster }) {
    const { id } = await cluster.send({ to: "former.job@four.example" });
    await reaches(cluster, `${id} status:bounced`);
    await callApi(user, "Kept/RedeliverBegin", {
      selection: { queue_ids: [id] },
      to: "job@four.example",
    });
    await user.open("dead-letters?tab=jobs");
    await user.submit("Continue", {}, { within: user.row(id) });
    await reaches(cluster, "to:job@four.example status:delivered");
  },
};

export const views = [
  async (user) => {
    await user.open("messages?q=full.inbox@postbox.example");
    await user.row("Deferred").locator("time").click();
    await user.sees("Attempts continue until", panel(user));
  },
];

export const afterKill = {
  async "a search names the dead node"({ user }) {
    await user.search("jnae@lawfirm.example status:rejected");
    await user.row("Rejected").waitFor();
    await user.sees("the rejections of node 3 (relay3.fernway.example) are missing");
  },
};
