// Webhooks, with a receiver of their own.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

/** Until it is `repaired`, only the path /shop accepts events about refused@. */
async function startReceiver(host) {
  const receiver = { requests: [], repaired: false };
  receiver.server = createServer(async (request, response) => {
    const { url, headers } = request;
    const body = await text(request).catch(() => "");
    const accepts = url === "/shop" || receiver.repaired || !body.includes("refused@");
    if (accepts) receiver.requests.push({ url, headers, body });
    response.writeHead(accepts ? 204 : 400).end();
  }).listen(0, host);
  await once(receiver.server, "listening");
  receiver.url = `http://${host}:${receiver.server.address().port}`;
  receiver.got = (path, part) =>
    receiver.requests.filter(({ url, body }) => url === path && body.includes(part));
  return receiver;
}

function isSignedWith(secret, { headers, body }) {
  const signature = createHmac("sha256", Buffer.from(secret.replace("whsec_", ""), "base64"))
    .update(`${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`)
    .digest("base64");
  return headers["webhook-signature"].includes(signature);
}

async function manageWebhook(user, cluster, receiver) {
  const stored = async () => {
    await cluster.catchUp();
    return (await cluster.json("webhook", "list")).webhooks.find(({ name }) => name === "shop");
  };
  await user.open("webhooks");
  await user.submit("Add webhook", {
    Name: "shop",
    URL: `${receiver.url}/shop`,
    "Allow unencrypted HTTP to other machines": true,
    Delivered: true,
    User: "shop",
    Stream: "receipts",
  });
  const { types, stream } = (await stored()).settings;
  assert.deepEqual([types, stream], [["delivered"], "receipts"]);

  // An open dialog shows somebody else's change, and keeps what was entered.
  await user.open("webhooks?name=shop");
  await user.click("Edit");
  await user.enter({ User: "", Stream: "" });
  await cluster.cli("webhook", "change", "shop", "--types", "delivered,expired");
  await user.scope.getByRole("checkbox", { name: "Expired", checked: true }).waitFor();
  await user.picture("edit a webhook");
  await user.audit();
  await user.confirm();
  const { settings } = await stored();
  assert.deepEqual(
    [settings.types, settings.user, settings.stream],
    [["delivered", "expired"], "", ""],
  );

  await user.submit("Pause");
  assert.equal((await stored()).state, "paused");
  await user.submit("Rotate secret");
  const secret = await user.copied("secret");
  await user.click("Done");
  await user.submit("Resume");
  await user.submit("Replay", { "Events of the last": "5m" });
  const replayed = await cluster.until(() => receiver.got("/shop", "earlier@")[0], "the replay");
  assert.ok(isSignedWith(secret, replayed));
  await user.submit("Remove");
  assert.equal(await stored(), undefined);
}

export const dialogs = {
  async "manage a webhook, and resend or discard refused events"({ user, cluster }) {
    const receiver = await startReceiver(cluster.ownAddress);
    try {
      for (const name of ["resent", "discarded"])
        await cluster.cli(
          "webhook",
          "add",
          name,
          `${receiver.url}/${name}`,
          "--allow-http",
          "--types",
          "delivered",
        );
      await cluster.send({ to: ["refused@inbox.example", "earlier@inbox.example"] });
      // The refused event is set aside in the meantime.
      await manageWebhook(user, cluster, receiver);
      await cluster.send({ to: "later@inbox.example" });

      await user.open("webhooks?name=discarded");
      await user.submit("Discard");
      await user.control("Discard").waitFor({ state: "hidden" });
      await user.open("webhooks?name=resent");
      await user.sees("1 event set aside");
      receiver.repaired = true;
      await user.submit("Send again");
      assert.equal(receiver.got("/resent", "refused@").length, 1);
      assert.equal(receiver.got("/discarded", "refused@").length, 0);
      for (const name of ["resent", "discarded"]) await cluster.cli("webhook", "remove", name);
    } finally {
      receiver.server.close().closeAllConnections();
    }
  },
};
