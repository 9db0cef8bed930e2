// Reads the Protobuf text format with its comments and layout, which the library's parser drops.
// It needs no schema, so it also reads the fields of a newer release.
import { fromText } from "@bufbuild/protobuf/txtpb";
import { StringValueSchema } from "@bufbuild/protobuf/wkt";
import type { Settings, Value } from "./values";

/** A field or an item of a list. Its text is `before + head + literal + after`. */
export interface Entry {
  name: string;
  /** The offset of `head`. */
  start: number;
  /** White space and comments. */
  before: string;
  /** From the name to the value. Empty in a list. */
  head: string;
  literal: string;
  /** The content of a message, or the items of `[a, b]`. */
  inner?: Block;
  /** A separator, and a comment on the same line. */
  after: string;
}

export interface Block {
  entries: Entry[];
  /** White space and comments after the last entry. */
  end: string;
}

const BLANK = /(?:\s|#[^\n]*(?![^\n]))*/y;
const STRING = /"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'/y;
const SCALAR = RegExp(
  `(?:${STRING.source})(?:${BLANK.source}(?:${STRING.source}))*|[\\w.+-]+`,
  "y",
);
const AFTER = RegExp(`(?:${BLANK.source}[,;])?(?:[ \\t]*#[^\\n]*?(?=\\r?\\n|$))?`, "y");
const CLOSERS: Record<string, string> = { "{": "}", "<": ">", "[": "]" };

export const isList = (entry: Pick<Entry, "literal">): boolean => entry.literal.startsWith("[");

export const commentsIn = (text: string): string[] =>
  (text.match(RegExp(`${STRING.source}|#[^\\n]*`, "g")) ?? [])
    .filter((token) => token.startsWith("#"))
    .map((comment) => comment.trimEnd());

/** Throws an error that names the line. */
export function parse(text: string): Block {
  let at = 0;
  function take(pattern: RegExp): string {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    if (!found) throw new Error(`Line ${text.slice(0, at).split("\n").length} has a syntax error.`);
    at = pattern.lastIndex;
    return found[0];
  }

  function block(closer: string, list?: string): Block {
    const entries: Entry[] = [];
    for (;;) {
      const before = take(BLANK);
      const start = at;
      if (text.charAt(at) === closer) {
        at++;
        return { entries, end: before };
      }
      const name = list ?? take(/\w+/y);
      const head = list ? "" : name + take(BLANK) + take(/:?/y) + take(BLANK);
      const nested = CLOSERS[take(/[{<[]?/y)];
      const inner = nested ? block(nested, nested === "]" ? name : undefined) : undefined;
      if (!inner) take(SCALAR);
      const literal = text.slice(start + head.length, at);
      entries.push({ name, start, before, head, literal, inner, after: take(AFTER) });
    }
  }
  return block("");
}

const itemsOf = (entry: Entry) => (entry.inner && isList(entry) ? entry.inner.entries : [entry]);

export function entryValue({ inner, literal }: Pick<Entry, "inner" | "literal">): Value {
  if (inner) return settingsOf(inner);
  if (/^"[^"\\]*"$/.test(literal)) return literal.slice(1, -1);
  return /^["']/.test(literal) ? fromText(StringValueSchema, `value: ${literal}`).value : literal;
}

export function settingsOf({ entries }: Block): Settings {
  const fields = new Map<string, Value[]>();
  for (const entry of entries.flatMap(itemsOf)) {
    const value = entryValue(entry);
    if (!fields.get(entry.name)?.push(value)) fields.set(entry.name, [value]);
  }
  return Object.fromEntries(fields);
}

export const readSettings = (text: string): Settings => settingsOf(parse(text));

export interface Step {
  name: string;
  index: number;
  value: Value;
}

function pathIn({ entries }: Block, offset: number): Step[] {
  const all = entries.flatMap(itemsOf);
  const entry = all.find(({ start, head, literal }) => offset < start + (head + literal).length);
  if (!entry || offset < (entries[0]?.start ?? 0)) return [];
  const { name, inner } = entry;
  const index = all.filter((other) => other.name === name).indexOf(entry);
  return [{ name, index, value: entryValue(entry) }, ...(inner ? pathIn(inner, offset) : [])];
}

/** Gives the fields around a position, outermost first. Lines and characters count from 1. */
export function locator(text: string): (place: { line: number; column: number }) => Step[] {
  const root = parse(text);
  const lines = text.split(/(?<=\n)/);
  return ({ line, column }) => {
    if (line === 0) return [];
    const left = [...(lines[line - 1] ?? "")].slice(0, Math.max(column - 1, 0));
    return pathIn(root, [...lines.slice(0, line - 1), ...left].join("").length);
  };
}
