import assert from "node:assert/strict";
import { test } from "node:test";
import { ServicesSchema } from "@proto/cluster_file_pb";
import { FallbackSchema, file_proto_config, LimitsSchema, PolicySchema } from "@proto/config_pb";
import { readSettings } from "@/features/policy/syntax";
import { defaultOf, fieldsNamed, hintOf, labelOf } from "./describe";
import { listOf, patternsOf, probeOf, readNextHop, scalarOf, writeNextHop } from "./input";
import { LAYOUTS, TAB_FIELDS } from "./layouts";
import { withNewNames, withPresentNames, writeSecret } from "./secrets";

test("the layouts name only what the schema has", () => {
  const types = [...file_proto_config.messages, ...file_proto_config.enums, ServicesSchema];
  for (const [name, { groups = {}, columns = [], fields = {} }] of Object.entries(LAYOUTS)) {
    const type = types.find((one) => one.name === name);
    assert.ok(type, name);
    const known = (type.kind === "enum" ? type.values : type.fields).map((one) => one.name);
    for (const one of [...Object.values(groups).flat(), ...columns, ...Object.keys(fields)]) {
      assert.ok(known.includes(one), `${name}.${one}`);
    }
  }
  const names = Object.values(TAB_FIELDS).flat();
  assert.equal(fieldsNamed(PolicySchema, names).length, names.length);
});

test("labels and hints come from the schema", () => {
  assert.equal(labelOf(LimitsSchema.field.messageBytesMax), "Maximum message size");
  assert.equal(labelOf(FallbackSchema.field.ehloName), "EHLO name");
  assert.match(hintOf(FallbackSchema.field.ehloName), /^The name sent in EHLO/);
});

test("numbers, sizes and lists are read as people type them", () => {
  const size = (text: string) => scalarOf(LimitsSchema.field.messageBytesMax, text);
  assert.deepEqual([" 010 ", "1,000", "1.000.000", "25 MB", "1,5k", "1.5", "-1"].map(size), [
    "10",
    "1000",
    "1000000",
    "26214400",
    "1536",
    "1.5",
    "-1",
  ]);
  assert.deepEqual(
    listOf('Jane Doe <j@a>; "Roe, R" <r@a>, <>', () => false),
    ["j@a", "r@a", "<>"],
  );
  assert.equal(scalarOf(LimitsSchema.field.recipientsMax, "1k"), "1k");
  assert.deepEqual(
    listOf(' a,"b"; c\r\n\nd e', (line) => line === "d e"),
    ["a", "b", "c", "d e"],
  );
});

test("each form of a next hop keeps its meaning", () => {
  for (const text of ["", "a.example", "[a.example]", "[::1]:26", "lmtp:[store]:24"]) {
    assert.equal(writeNextHop(readNextHop(text)), text);
  }
  assert.equal(writeNextHop(readNextHop("192.0.2.1:26")), "[192.0.2.1]:26");
  assert.equal(writeNextHop(readNextHop("2001:db8::1")), "[2001:db8::1]");
  assert.deepEqual(patternsOf("a.Bü.test"), ["a.xn--b-eha.test", ".xn--b-eha.test", ".test", "*"]);
});

test("every setting outside a list has a value in effect", () => {
  const fields = PolicySchema.fields.flatMap((field) =>
    field.fieldKind === "message" ? field.message.fields : field.message ? [] : [field],
  );
  const defaults = Object.fromEntries(
    fields.map((one) => [`${one.parent.name}.${one.name}`, defaultOf(one)]),
  );
  assert.deepEqual(
    Object.keys(defaults).filter((name) => !defaults[name]),
    [],
  );
  for (const [name, text] of Object.entries({
    "Policy.trusted_networks": "127.0.0.0/8, ::1",
    "Limits.message_bytes_max": "50 MiB",
    "Limits.message_rate": "No limit",
    "Retry.waits": "5m, 10m, 20m, 40m, 1h",
    "Outbound.tls": "If offered",
    "DeadLetters.keep_failed": "7d",
    "DeadLetters.digest_interval": "1d",
  }))
    assert.equal(defaults[name], text);
});

test("a typed password becomes the name of a secret", () => {
  const hop = (password: string) => ({
    next_hop: ["[a.example]:587"],
    login: [{ password_secret: [password] }],
  });
  const route = (first: string, second: string) => ({ ...hop(first), fallback: [hop(second)] });
  const typed = (value: string, name = "old") => writeSecret({ name, value });
  const [second, third] = ["a.example-password-2", "a.example-password-3"];
  assert.deepEqual(withNewNames(route(typed(' "x\0'), typed("y")), ["a.example-password"]), {
    settings: route(second, third),
    secrets: [
      { name: second, value: ' "x\0' },
      { name: third, value: "y" },
    ],
  });
  assert.deepEqual(withPresentNames(route(typed("x"), typed(""))), {
    settings: route("old", "old"),
    secrets: [{ name: "old", value: "x" }],
  });
  assert.equal(withPresentNames(route(typed("x"), typed("y"))), undefined);
  assert.equal(withPresentNames(hop(typed("x", ""))), undefined);
  for (const host of ["::1", "bü.example", "a.".repeat(100)]) {
    const { secrets } = withNewNames({ ...hop(typed("x")), next_hop: [`[${host}]`] }, []);
    assert.match(secrets[0]?.name ?? "", /^\w[\w.-]{0,63}$/);
  }
});

test("a route is tested with mail that it matches", () => {
  const probe = (text: string) => probeOf(PolicySchema.field.routes, readSettings(text));
  assert.deepEqual(probe('destination: ".a.test" sender: "@b.test" next_hop: "[c]"'), {
    destination: "route-test.a.test",
    sender: "route-test@b.test",
  });
  assert.equal(probe('destination: "*"'), undefined);
});
