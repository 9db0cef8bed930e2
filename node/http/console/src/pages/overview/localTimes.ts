import { fullTime, type Instant, isoTime } from "@/lib/time";

/** Converts the times in a node's sentence, such as "21:40 UTC", to the console's zone. `now` is when it was written. */
export function localTimes(text: string, now: Instant = Date.now()): string {
  return text.replace(/(?<![\d:])(?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d) UTC/g, (whole, date, time) => {
    const at = Date.parse(`${date ?? isoTime(now).slice(0, 10)}T${time}Z`);
    if (Number.isNaN(at)) return whole;
    const local = fullTime(at);
    return local.slice(local.startsWith(fullTime(now).slice(0, 10)) ? 11 : 0, 16);
  });
}
