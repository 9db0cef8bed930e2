import assert from "node:assert/strict";
import { test } from "node:test";
import { href, parseRoute, searchText } from "./routes";

test("a route keeps any parameter", () => {
  const q = "a+b@c.example &id=1 #?/%ü";
  assert.deepEqual(parseRoute(href("messages", { q, id: "" })), {
    page: "messages",
    params: { q },
  });
  assert.equal(parseRoute("#/x?q=%zz").params.q, "%zz");
});

test("an address cannot add a search criterion", () => {
  assert.equal(searchText({ to: '"a" status:held', tag: "" }), 'to:"\\"a\\" status:held"');
});
