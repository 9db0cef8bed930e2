// Writes changed settings into their text, and leaves the rest of it as it is.
import { create, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { toText } from "@bufbuild/protobuf/txtpb";
import { StringValueSchema } from "@bufbuild/protobuf/wkt";
import {
  type Block,
  commentsIn,
  type Entry,
  entryValue,
  isList,
  parse,
  readSettings,
  settingsOf,
} from "./syntax";
import {
  changedFields,
  fieldNamed,
  merge,
  originsOf,
  type Settings,
  same,
  type Value,
} from "./values";

/** A piece of output. Without a literal, it is only the comments in `before`. */
type Piece = Omit<Entry, "start">;

const NOTHING: Piece = { name: "", before: "", head: "", literal: "", after: "" };

/** Here and below, `line` precedes a new entry: a line break and indentation, or a space. */
const commentLines = (text: string, line: string) =>
  commentsIn(text)
    .map((comment) => line + comment)
    .join("");

/** Anything but a plain word is quoted, so that no input can become another setting. */
function literalOf(field: DescField | undefined, value: string): string {
  if (field?.scalar !== ScalarType.STRING && /^(\d+|[a-z]\w*)$/i.test(value)) return value;
  const text = toText(StringValueSchema, create(StringValueSchema, { value }));
  return text.slice("value:".length).trim() || '""';
}

/** Turns `name: [a, b]` into a line for each item. */
function expand(piece: Piece, line: string): Piece[] {
  if (!piece.inner || !isList(piece)) return [piece];
  const items = piece.inner.entries.map((item) => ({
    ...item,
    before: commentLines(item.before, line) + line,
    head: item.inner ? `${item.name} ` : `${item.name}: `,
    after: commentLines(item.after, "  "),
  }));
  return [
    { ...NOTHING, before: piece.before.trimEnd() + commentLines(piece.head, line) },
    ...items,
    { ...NOTHING, before: commentLines(piece.inner.end + piece.after, line) },
  ];
}

function withValue(piece: Piece, field: DescField | undefined, value: Value, line: string): Piece {
  if (piece.literal && same([entryValue(piece)], [value])) return piece;
  if (typeof value === "string") {
    const before = commentLines(piece.literal, line);
    return {
      ...piece,
      before: before ? piece.before + before + line : piece.before,
      literal: literalOf(field, value),
    };
  }
  const block = piece.inner ?? { entries: [], end: line };
  const isOneLine = piece.inner && !piece.literal.includes("\n");
  const inner = writeBlock(
    block,
    field?.message,
    value,
    isOneLine ? " " : line === " " ? line : `${line}  `,
  );
  return { ...piece, literal: `{${inner}}` };
}

/** Splits `before` where the comment lines begin that belong to the entry: after a blank line. */
function splitComments(before: string): [string, string] {
  const blank = /^.*\n[ \t]*(?=\r?\n)/s.exec(before)?.[0] ?? "";
  return [blank, before.slice(blank.length)];
}

function writeField(
  pieces: Piece[],
  name: string,
  field: DescField | undefined,
  values: readonly Value[],
  line: string,
): Piece[] {
  const all = pieces.flatMap((piece) => (piece.name === name ? expand(piece, line) : [piece]));
  const old = all.filter((piece) => piece.name === name);
  const origins = originsOf(old.map(entryValue), values);
  // Entries that stay take the same places in their new order. A new one follows its predecessor.
  const places = origins.filter((origin) => origin !== undefined).sort((a, b) => b - a);
  const groups = new Map<Piece, Piece[]>();
  const first: Piece[] = [];
  let group = first;
  for (const [index, value] of values.entries()) {
    const origin = old[origins[index] ?? -1];
    const place = origin && old[places.pop() ?? -1];
    let piece = { ...NOTHING, before: line, head: name + (typeof value === "string" ? ": " : " ") };
    if (origin && place) {
      piece = {
        ...origin,
        before: splitComments(place.before)[0] + splitComments(origin.before)[1],
      };
      group = [];
      groups.set(place, group);
    }
    group.push(withValue(piece, field, value, line));
  }
  if (old.length === 0) return [...all, ...first];
  return all.flatMap((piece) => {
    if (piece.name !== name) return [piece];
    const written = groups.get(piece) ?? [{ ...NOTHING, before: piece.before.trimEnd() }];
    return piece === old[0] ? [...first, ...written] : written;
  });
}

function writeBlock(block: Block, type: DescMessage | undefined, settings: Settings, line: string) {
  // New fields follow the closing comments, which may be the heading of an empty policy.
  const closing = block.end.trimEnd();
  let pieces: Piece[] = [...block.entries, { ...NOTHING, before: closing }];
  const rank = (name: string) => type?.fields.findIndex((field) => field.name === name) ?? 0;
  for (const name of changedFields(settingsOf(block), settings).sort((a, b) => rank(a) - rank(b))) {
    pieces = writeField(pieces, name, fieldNamed(type, name), settings[name] ?? [], line);
  }
  const texts = pieces.map(({ before, head, literal, after }) => before + head + literal + after);
  return [...texts.filter(Boolean), block.end.slice(closing.length)]
    .map((text, index, all) => {
      const previous = all[index - 1] ?? "";
      const inComment = commentsIn(previous.slice(previous.lastIndexOf("\n") + 1)).length > 0;
      if (inComment && !/^[ \t\r]*\n/.test(text)) return line + text;
      return /\w$/.test(previous) && /^\w/.test(text) ? ` ${text}` : text;
    })
    .join("");
}

/**
 * `text` with the values of `settings`. All comments stay, except those inside a removed entry or
 * on its line. An entry that moves takes along the comments directly above it.
 */
export function rewrite(type: DescMessage, text: string, settings: Settings): string {
  const line = text.includes("\r\n") ? "\r\n" : "\n";
  // With a line break before it, the first entry moves like any other.
  const written = writeBlock(parse(line + text), type, settings, line).replace(/^\r?\n/, "");
  if (!same([readSettings(written)], [settings])) {
    throw new Error("The change cannot be written into this text. Use the policy's editor.");
  }
  return written.endsWith("\n") ? written : written + line;
}

/** Merges two edits of the text `base`, with the new comments of both. Throws Conflict. */
export function mergeTexts(type: DescMessage, base: string, mine: string, theirs: string): string {
  const merged = merge(type, readSettings(base), readSettings(mine), readSettings(theirs));
  if (same(commentsIn(base), commentsIn(mine))) return rewrite(type, theirs, merged);
  const known = new Set(commentsIn(`${base}\n${mine}`));
  const added = commentsIn(theirs).filter((comment) => !known.has(comment));
  return rewrite(type, mine, merged) + added.map((comment) => `${comment}\n`).join("");
}
