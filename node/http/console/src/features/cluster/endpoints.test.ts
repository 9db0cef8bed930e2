import assert from "node:assert/strict";
import { test } from "node:test";
import { endpointsOf, sharedEndpoints } from "./endpoints";

const on = (ip: string, port: number, submission = true) => ({
  ip,
  port,
  submission,
  tls: 0,
  proxied: false,
  local: ip === "127.0.0.1",
});
const ports = (...listeners: ReturnType<typeof on>[]) =>
  endpointsOf([{ hostname: "mx1.example", storeOnly: false, listeners }]).map(({ port }) => port);

test("each reachable port for submission is named once", () => {
  const all = [
    on("0.0.0.0", 587),
    on("::", 587),
    on("::", 465),
    on("::", 25),
    on("::", 25, false),
    on("127.0.0.1", 2525),
  ];
  assert.deepEqual(ports(...all), [587, 465]);
});

test("port 25 and loopback are named if there is nothing better", () => {
  assert.deepEqual(ports(on("::", 25), on("127.0.0.1", 587)), [25]);
  assert.deepEqual(ports(on("127.0.0.1", 587)), [587]);
});

test("a shared name has only the ports of all nodes", () => {
  const at = (hostname: string, port: number) => ({ ...on("::", port), hostname });
  assert.deepEqual(sharedEndpoints([at("a", 587), at("a", 465), at("b", 587)], "all"), [
    at("all", 587),
  ]);
  assert.deepEqual(sharedEndpoints([at("a", 587), at("b", 465)], "all"), []);
});
