// Settings as plain values, and the merge of two people's changes to them.
import type { DescMessage } from "@bufbuild/protobuf";

export type Value = string | Settings;

/** A message: each field's values, by its name in the schema. A singular field has at most one. */
export interface Settings {
  readonly [name: string]: readonly Value[] | undefined;
}

export const textsOf = (settings: Settings, name: string): string[] =>
  (settings[name] ?? []).filter((value) => typeof value === "string");

export const textOf = (settings: Settings, name: string): string =>
  textsOf(settings, name)[0] ?? "";

export const messagesOf = (settings: Settings, name: string): Settings[] =>
  (settings[name] ?? []).filter((value) => typeof value !== "string");

export const fieldNamed = (type: DescMessage | undefined, name: string) =>
  type?.fields.find((field) => field.name === name);

function keyOf(value: Value): string {
  if (typeof value === "string") return JSON.stringify(value);
  const names = Object.keys(value).filter((name) => value[name]?.length);
  return `{${names.sort().map((name) => `${name}[${value[name]?.map(keyOf)}]`)}}`;
}

export const same = (a: readonly Value[] = [], b: readonly Value[] = []): boolean =>
  keyOf({ values: a }) === keyOf({ values: b });

export const changedFields = (a: Settings, b: Settings): string[] =>
  Object.keys({ ...a, ...b }).filter((name) => !same(a[name], b[name]));

/** For each value of `after`, the index of an equal one in `before`. No index is used twice. */
function equalsIn(before: readonly Value[], after: readonly Value[]): (number | undefined)[] {
  const unused = new Map<string, number[]>();
  for (const [index, key] of [...before.map(keyOf).entries()].reverse()) {
    if (!unused.get(key)?.push(index)) unused.set(key, [index]);
  }
  return after.map((value) => unused.get(keyOf(value))?.pop());
}

/**
 * For each value of `after`, the index of an equal one in `before`, or of the one it replaces. That
 * is known only where a run of values gives way to as many others.
 */
export function originsOf(before: readonly Value[], after: readonly Value[]) {
  const origins = equalsIn(before, after);
  const used = new Set(origins);
  for (let at = 0; at < after.length; at++) {
    const start = (origins[at - 1] ?? -1) + 1;
    let [added, removed] = [0, 0];
    while (at + added < after.length && origins[at + added] === undefined) added++;
    while (start + removed < before.length && !used.has(start + removed)) removed++;
    for (let one = 0; added === removed && one < added; one++) origins[at + one] = start + one;
    at += added;
  }
  return origins;
}

/** Both sides have changed the same setting, or the same entry of a list. */
export class Conflict extends Error {
  constructor(readonly field: string) {
    super(`Somebody else has changed ${field.replaceAll("_", " ")} in the same place meanwhile.`);
  }
}

type List = readonly Value[];

function mergeList(name: string, base: List, mine: List, theirs: List): Value[] {
  const places = equalsIn(theirs, base);
  const origins = originsOf(base, mine);
  const kept = origins.filter((origin) => origin !== undefined);
  if (kept.some((origin, index) => origin < (kept[index - 1] ?? 0))) throw new Conflict(name);

  // What replaces each entry of `base`: my additions before it, and my version of it.
  const edits: Value[][] = base.map(() => []);
  const present = new Set(theirs.map(keyOf));
  let added: Value[] = [];
  for (const [index, value] of mine.entries()) {
    const origin = origins[index];
    if (origin !== undefined) [edits[origin], added] = [[...added, value], []];
    else if (!present.has(keyOf(value))) added.push(value);
  }
  const merged = theirs.map((value) => [value]);
  for (const [index, edit] of edits.entries()) {
    if (same(edit, base.slice(index, index + 1))) continue;
    const place = places[index];
    if (place === undefined) throw new Conflict(name);
    merged[place] = edit;
  }
  return [...merged.flat(), ...added];
}

/** `theirs` with the changes that lead from `base` to `mine`. Throws Conflict. */
export function merge(type: DescMessage, base: Settings, mine: Settings, theirs: Settings) {
  const merged: Record<string, List | undefined> = { ...theirs };
  for (const name of changedFields(base, mine)) {
    const field = fieldNamed(type, name);
    const [[old = {}], [own], [other]] = [
      messagesOf(base, name),
      messagesOf(mine, name),
      messagesOf(theirs, name),
    ];
    if (same(theirs[name], base[name]) || same(theirs[name], mine[name])) {
      merged[name] = mine[name];
    } else if (field?.fieldKind === "list") {
      merged[name] = mergeList(name, base[name] ?? [], mine[name] ?? [], theirs[name] ?? []);
    } else if (field?.message && own && other) {
      merged[name] = [merge(field.message, old, own, other)];
    } else {
      throw new Conflict(name);
    }
  }
  return merged;
}
