// Numbers and times in the browser's locale.

const whole = new Intl.NumberFormat(undefined, { maximumFractionDigits: 0 });
const fine = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });
const clock = new Intl.DateTimeFormat(undefined, { hour: "numeric", minute: "2-digit" });
const clockSeconds = new Intl.DateTimeFormat(undefined, {
  hour: "numeric", minute: "2-digit", second: "2-digit",
});
const dayAndClock = new Intl.DateTimeFormat(undefined, {
  day: "numeric", month: "short", hour: "numeric", minute: "2-digit",
});

// JSON has 64-bit numbers as strings, and leaves out what is zero.
export const numberOf = (value) => Number(value || 0);
export const count = (value) => whole.format(numberOf(value));

// Small rates get a decimal, so that 0.4 per minute is not shown as 0.
export function rate(value) {
  const number = numberOf(value);
  if (number > 0 && number < 0.1) return `< ${fine.format(0.1)}`;
  return (number < 10 ? fine : whole).format(number);
}

export function bytes(value) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let number = numberOf(value);
  let unit = 0;
  for (; number >= 1024 && unit < units.length - 1; ++unit) number /= 1024;
  return `${(number < 10 ? fine : whole).format(number)}\u00a0${units[unit]}`;
}

// "3 h 12 min": the two largest units.
export function duration(seconds) {
  const left = Math.max(0, Math.floor(seconds));
  const part = (number, unit) => (number ? `${whole.format(number)}\u00a0${unit}` : "");
  const both = (one, other) => [one, other].filter(Boolean).join(" ");
  if (left < 60) return `${whole.format(left)}\u00a0s`;
  if (left < 3600) return part(Math.floor(left / 60), "min");
  if (left < 86400) {
    return both(part(Math.floor(left / 3600), "h"), part(Math.floor((left % 3600) / 60), "min"));
  }
  return both(part(Math.floor(left / 86400), "d"), part(Math.floor((left % 86400) / 3600), "h"));
}

export const timeOf = (text) => (text ? new Date(text) : null);
export const secondsBetween = (from, to) => (to - from) / 1000;

// Includes the date unless it is today.
export function time(date) {
  const today = date.toDateString() === new Date().toDateString();
  return (today ? clock : dayAndClock).format(date);
}
export const timeWithSeconds = (date) => clockSeconds.format(date);
