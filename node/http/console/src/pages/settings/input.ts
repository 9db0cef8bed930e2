// Turns what people type into the policy's values. What is not understood is passed on, and the
// node then names the error.
import { type DescField, ScalarType } from "@bufbuild/protobuf";
import { type Settings, textOf } from "@/features/policy/values";

/** Without thousands separators, and without leading zeros, which would make it octal. */
export function wholeNumber(text: string): string {
  if (!/^(\d+|[1-9]\d{0,2}([\s,.'’]\d{3})+)$/.test(text)) return text;
  return String(BigInt(text.replace(/\D/g, "")));
}

/** People copy values from the policy's text with their quotes. */
const unquoted = (text: string) => text.trim().replace(/^"([^"]+)"$/, "$1");

export function scalarOf(field: DescField, typed: string): string {
  const text = unquoted(typed);
  if (field.scalar === ScalarType.STRING) return text;
  const [, amount, unit = ""] = /^(\d{1,6}(?:[.,]\d\d?)?)\s*([kmgt])i?b?$/i.exec(text) ?? [];
  if (!amount || !field.name.includes("bytes")) return wholeNumber(text);
  return String(
    Math.round(Number(amount.replace(",", ".")) * 1024 ** " kmgt".indexOf(unit.toLowerCase())),
  );
}

const NAMED_ADDRESS = /(?<=^|[,;])(?:\s*"[^"]*"\s*|[^<>,;@]*)<([^<>@]+@[^<>]+)>/g;

/** One entry on each line, or several with separators, unless `isWhole` says otherwise. */
export function listOf(typed: string, isWhole: (line: string) => boolean): string[] {
  return typed
    .split("\n")
    .flatMap((line) =>
      isWhole(line.trim()) ? line.trim() : line.replace(NAMED_ADDRESS, " $1").split(/[\s,;]+/),
    )
    .map(unquoted)
    .filter(Boolean);
}

export interface NextHop {
  kind: "mx" | "host" | "domain" | "lmtp";
  host: string;
  port: string;
}

export function readNextHop(text: string): NextHop {
  if (/^(mx)?$/i.test(text)) return { kind: "mx", host: "", port: "" };
  const rest = text.replace(/^lmtp:/i, "");
  const [, host = rest, port = ""] =
    /^\[(.*)\](?::(.*))?$/.exec(rest) ?? /^([^:]*):(\d+)$/.exec(rest) ?? [];
  return {
    kind: rest !== text ? "lmtp" : /[[:]|^[\d.]+$/.test(rest) ? "host" : "domain",
    host,
    port,
  };
}

/** The host may be pasted with its port, which then wins. */
export function writeNextHop({ kind, host, port }: NextHop): string {
  if (kind === "mx") return "";
  if (kind === "domain") return host.trim();
  const pasted = readNextHop(host.trim());
  const number = pasted.port || port.trim();
  return `${kind === "lmtp" ? "lmtp:" : ""}[${pasted.host || host.trim()}]${number && `:${number}`}`;
}

/** A domain in ASCII and lower case, as the node compares it. */
export function patternKey(pattern: string): string {
  const text = pattern.trim().toLowerCase().replace(/\.$/, "");
  if (/^[ -~]*$/.test(text) || !URL.canParse(`http://${text}`)) return text;
  return new URL(`http://${text}`).hostname;
}

/** The patterns that match a destination, the most specific first. */
export function patternsOf(destination: string): string[] {
  const key = patternKey(destination);
  const domain = key.slice(key.lastIndexOf("@") + 1);
  const parents = [...domain.matchAll(/\./g)].map(({ index }) => domain.slice(index));
  return [...new Set([key, domain, ...parents, "*"])];
}

/** For a route with a next hop of its own: a destination and a sender that select it. */
export function probeOf(field: DescField, route: Settings) {
  if (field.name !== "routes" || readNextHop(textOf(route, "next_hop")).kind === "mx")
    return undefined;
  return {
    destination: textOf(route, "destination")
      .replace(/^\*$/, ".example")
      .replace(/^\./, "route-test."),
    sender: textOf(route, "sender").replace(/^@/, "route-test@"),
  };
}
