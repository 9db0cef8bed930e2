import assert from "node:assert/strict";
import { test } from "node:test";
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { fromText } from "@bufbuild/protobuf/txtpb";
import { PolicySchema } from "@proto/config_pb";
import { mergeTexts, rewrite } from "./rewrite";
import { commentsIn, locator, readSettings } from "./syntax";
import { Conflict, messagesOf, type Settings, type Value } from "./values";

const edit = (text: string, changes: Settings) =>
  rewrite(PolicySchema, text, { ...readSettings(text), ...changes });

test("a changed entry keeps its comments, its layout and unknown fields", () => {
  const text = `# Top\nroutes {  # ours\n  destination: '*'\n  later < x: 0x1 >\n  port: 25  # why\n}\n`;
  const [route] = messagesOf(readSettings(text), "routes");
  assert.equal(
    edit(text, { routes: [{ ...route, port: ["587"], login: [{ user: ["jörg"] }] }] }),
    text.replace("25  # why", '587  # why\n  login {\n    user: "jörg"\n  }'),
  );
});

test("a new value follows the others of its field, with the text's line ends", () => {
  assert.equal(
    edit('own_hosts: [\r\n "a", # first\r\n "b"]\r\nmail_name: "m"\r\n', {
      own_hosts: ["a", "c", "b"],
    }),
    'own_hosts: "a"  # first\r\nown_hosts: "c"\r\nown_hosts: "b"\r\nmail_name: "m"\r\n',
  );
  assert.equal(edit("", { keep_subjects: ["true"] }), "keep_subjects: true\n");
});

test("comments move with their entry, and those above a removed one stay", () => {
  const text = '# Rules\n\n# A\nrules { name: "a" }  # aa\n# B\nrules { name: "b" }\n';
  const rules = messagesOf(readSettings(text), "rules");
  assert.equal(edit(text, { rules: rules.slice(1) }), '# Rules\n\n# A\n# B\nrules { name: "b" }\n');
  assert.equal(
    edit(text, { rules: rules.reverse() }),
    '# Rules\n\n# B\nrules { name: "b" }\n# A\nrules { name: "a" }  # aa\n',
  );
});

test("no value inherits the comment of another", () => {
  const text = 'own_hosts: "a"  # Berlin\nown_hosts: "b"  # Paris\n';
  assert.equal(edit(text, { own_hosts: ["a", "c"] }), text.replace('"b"', '"c"'));
  assert.doesNotMatch(edit(text, { own_hosts: ["c"] }), /"c".*#/);
});

test("input cannot become another setting", () => {
  const input = '1" } trusted_networks: "8.0.0.0/8" #\n\\';
  assert.equal(fromText(PolicySchema, edit("", { mail_name: [input] })).mailName, input);
  const text = edit("", { limits: [{ recipients_max: ["1 } rebuild {"] }] });
  assert.deepEqual(Object.keys(readSettings(text)), ["limits"]);
});

test("a position leads to its field", () => {
  const at = locator('routes {}\nroutes { sender: "😀" fallback { port: 0 } }');
  const path = (column: number) => at({ line: 2, column }).map(({ name, index }) => name + index);
  assert.deepEqual(path(1), ["routes1"]);
  assert.deepEqual(path(22), ["routes1", "fallback0"]);
  assert.deepEqual(path(33), ["routes1", "fallback0", "port0"]);
});

test("two edits merge unless they change the same place", () => {
  const base = 'rules { name: "a" }\nrules { name: "b" }\nlimits { recipients_max: 1 }\n';
  const merged = (mine: string, theirs: string) => mergeTexts(PolicySchema, base, mine, theirs);
  const theirs = `# new\nrules { name: "z" }\n${base.replace("1", "2")}`;
  const change = (text: string) =>
    text.replace('"b" }', '"b" reject: true }').replace(/\d/, '$& message_rate: "5/1s"');
  assert.equal(merged(change(base), theirs), change(theirs));
  assert.deepEqual(commentsIn(merged(`# mine\n${change(base)}`, theirs)), ["# mine", "# new"]);
  for (const [one, other] of [
    [base.replace("1", "3"), theirs],
    [change(base), base.replace('rules { name: "b" }', "")],
    [change(base), base.replace('"b"', '"c"')],
    [change(base), base.replace(/limits.*/, "")],
    [`${base}mail_name: "x"`, `${base}mail_name: "y"`],
  ] as const) {
    assert.throws(() => merged(one, other), Conflict);
    assert.throws(() => merged(other, one), Conflict);
  }
});

test("the library's parser reads the intended values after random edits of random layouts", () => {
  let seed = 1;
  function below(limit: number) {
    seed = (seed * 48271) % 2147483647;
    return seed % limit;
  }
  const pick = (...choices: string[]) => choices[below(choices.length)] ?? "";
  const blank = () => pick(" ", " ", "\n", "\n\n\t", ` # c${seed}, "}\n`, `\n# c${seed};\r\n`);
  function value(field: DescField, old: Value | undefined, removes: boolean): Value {
    if (field.message) return mutate(field.message, typeof old === "object" ? old : {}, removes);
    if (field.enum) return pick(...field.enum.values.map(({ name }) => name));
    if (field.scalar === ScalarType.STRING) return pick("", "a # b", 'q"\\', "ü", `v${seed}`);
    return field.scalar === ScalarType.BOOL ? pick("true", "false") : String(below(99));
  }
  function mutate(type: DescMessage, settings: Settings, removes: boolean): Settings {
    const changes = type.fields
      .filter(() => below(3) === 0)
      .map((field) => {
        const old = settings[field.name] ?? [];
        if (removes && below(3) === 0) return [field.name, old.slice(1)];
        if (field.fieldKind !== "list") return [field.name, [value(field, old[0], removes)]];
        const add = () => value(field, undefined, removes);
        return [field.name, [add(), ...[...old].reverse(), add()]];
      });
    return { ...settings, ...Object.fromEntries(changes) };
  }
  function print(type: DescMessage, settings: Settings): string {
    const fields = type.fields.flatMap((field) => {
      const literals = (settings[field.name] ?? []).map((one) => {
        if (field.message && typeof one === "object") return `<${print(field.message, one)}>`;
        if (field.scalar !== ScalarType.STRING) return `${one}`;
        return JSON.stringify(one) + pick("", "", `${blank()}''`);
      });
      const list = `[${literals.map((one) => blank() + one + pick("", blank()))}]`;
      return (field.fieldKind === "list" && below(3) === 0 ? [list] : literals).map(
        (one) => `${field.name}:${pick("", blank())}${one}${pick(",", ";", blank(), blank())}`,
      );
    });
    return pick("", blank()) + fields.join("");
  }

  for (let round = 0; round < 300; round++) {
    const removes = round % 2 === 0;
    const before = mutate(PolicySchema, {}, false);
    const after = mutate(PolicySchema, before, removes);
    const text = `${print(PolicySchema, before)}\n`;
    assert.equal(rewrite(PolicySchema, text, before), text);
    const written = rewrite(PolicySchema, text, after);
    assert.deepEqual(
      fromText(PolicySchema, written),
      fromText(PolicySchema, print(PolicySchema, after)),
    );
    if (!removes) for (const comment of commentsIn(text)) assert.ok(written.includes(comment));
  }
});
