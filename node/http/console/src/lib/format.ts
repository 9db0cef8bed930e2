type Numeric = number | bigint;

const numbers = new Intl.NumberFormat("en-US", { maximumFractionDigits: 1 });

export const count = (value: Numeric): string => numbers.format(value);

export function plural(value: Numeric, one: string, many = `${one}s`): string {
  return `${count(value)} ${Number(value) === 1 ? one : many}`;
}

/** Never rounds to 0% or 100%. */
export function percent(part: Numeric, whole: Numeric): string {
  if (Number(whole) === 0) return "–";
  const value = (100 * Number(part)) / Number(whole);
  if (value > 0 && value < 0.1) return "<0.1%";
  return `${count(value < 100 ? Math.min(value, 99.9) : value)}%`;
}

export function bytes(value: Numeric): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(Number(value), 1)) / 10), units.length - 1);
  return `${count(Number(value) / 1024 ** power)} ${units[power]}`;
}

/** "45 s", "12 min", "3 h 12 min" or "2 d 4 h". */
export function duration(seconds: Numeric): string {
  const total = Math.max(0, Math.floor(Number(seconds)));
  const minutes = Math.floor(total / 60);
  const hours = Math.floor(minutes / 60);
  if (minutes === 0) return `${total} s`;
  if (hours === 0) return `${minutes} min`;
  if (hours < 24) return `${hours} h${minutes % 60 ? ` ${minutes % 60} min` : ""}`;
  return `${Math.floor(hours / 24)} d${hours % 24 ? ` ${hours % 24} h` : ""}`;
}
