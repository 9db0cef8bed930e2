import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import { createStore } from "./store";

/** A number counts milliseconds. */
export type Instant = Timestamp | Date | number;

export const LOCAL_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;
/** The zone of all times that are shown or typed. */
export const zone = createStore(LOCAL_ZONE);
export const useZone = zone.useValue;

export function toMs(at: Instant): number {
  return typeof at === "number" || at instanceof Date ? Number(at) : timestampMs(at);
}

const formats = new Map<string, Intl.DateTimeFormat>();

/** "2026-12-29 09:19:05". */
export function fullTime(at: Instant, timeZone = zone.get()): string {
  let format = formats.get(timeZone);
  if (!format) {
    // Swedish dates are those of ISO 8601.
    format = new Intl.DateTimeFormat("sv-SE", {
      timeZone,
      dateStyle: "short",
      timeStyle: "medium",
    });
    formats.set(timeZone, format);
  }
  return format.format(toMs(at));
}

/** "09:19:05" today, otherwise "2026-12-28 09:19". */
export function shortTime(at: Instant, timeZone = zone.get()): string {
  const text = fullTime(at, timeZone);
  const today = fullTime(Date.now(), timeZone).slice(0, 10);
  return text.startsWith(today) ? text.slice(11) : text.slice(0, 16);
}

/** RFC 3339 in UTC, for URLs, commands and exports. Empty for an absent time. */
export function isoTime(at: Instant | undefined): string {
  return at === undefined ? "" : new Date(toMs(at)).toISOString().replace(".000", "");
}

/** Reads the value of a datetime-local field in the chosen zone. */
export function typedTime(text: string): Date | undefined {
  const date = new Date(zone.get() === "UTC" ? `${text}Z` : text);
  return Number.isNaN(date.getTime()) ? undefined : date;
}

export const DURATION_PATTERN = "(\\d+[smhdw])+";
const UNITS: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86400, w: 604800 };

/** The seconds of "90d" or "1h30m". Throws a message for the user. */
export function parseDuration(text: string): number {
  if (!new RegExp(`^${DURATION_PATTERN}$`).test(text)) {
    throw new Error(`"${text}" is not a duration. Examples: 30m, 12h, 7d.`);
  }
  return [...text.matchAll(/(\d+)(.)/g)].reduce(
    (sum, [, number, unit = ""]) => sum + Number(number) * (UNITS[unit] ?? 0),
    0,
  );
}
