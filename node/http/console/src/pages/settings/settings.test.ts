import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { ServicesSchema } from "@proto/cluster_file_pb";
import { FallbackSchema, file_proto_config, LimitsSchema, PolicySchema } from "@proto/config_pb";
import { MemberListResponseSchema } from "@proto/members_pb";
import { readSettings } from "@/features/policy/syntax";
import { fieldsNamed, hintOf, labelOf } from "./describe";
import { listOf, patternsOf, readNextHop, scalarOf, writeNextHop } from "./input";
import { LAYOUTS, TAB_FIELDS } from "./layouts";
import { planPorts, servicesIn } from "./portPlan";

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

test("a port for all nodes keeps what each has, and adopts only the changed field", () => {
  const listener = (address: string) => `listeners { address: "${address}" } `;
  const files = [`${listener("a:25")} http_address: "off"`, `hostname: "b" ${listener("b:25")}`];
  const list = create(MemberListResponseSchema, {
    services: listener("c:25"),
    settings: [{ nodeId: 1n, revision: 4n, peerAddress: "p:1" }],
    reports: files.map((file, index) => ({ nodeId: BigInt(index + 1), file, running: file })),
  });
  const members = [1n, 2n].map((nodeId) => ({ nodeId, hostname: `mx${nodeId}` }));
  const plan = (text: string) =>
    planPorts(list, members, servicesIn(files[1]), servicesIn(text), true);
  const { steps, services } = plan(files[1] + listener("x:587"));
  assert.deepEqual(
    [...steps.map(({ after }) => after.services), services].map(servicesIn),
    [...files, listener("c:25")].map((text) => servicesIn(text + listener("x:587"))),
  );
  const { revision, peerAddress, adopted = "" } = steps[0]?.after ?? {};
  assert.deepEqual([revision, peerAddress], [5n, "p:1"]);
  assert.deepEqual(readSettings(adopted), readSettings(listener("a:25")));
  assert.throws(() => plan(listener("b:26")), /different for mx1/);
});
