type Word = string | number | bigint;
type Options = Record<string, Word | readonly Word[] | boolean | undefined>;

const CONTROLS = /[\p{Cc}\p{Bidi_Control}]/gu;

function escapeBytes(character: string): string {
  const octets = [...new TextEncoder().encode(character)];
  return octets.map((octet) => `\\${octet.toString(8).padStart(3, "0")}`).join("");
}

/** One word for a POSIX shell, on one line. */
export function quote(word: string): string {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word)) return word;
  const quoted = word.replaceAll("'", "'\\''");
  return `'${quoted.replace(CONTROLS, (character) => `'$'${escapeBytes(character)}''`)}'`;
}

/**
 * A command line that is safe to paste. `subcommand` is trusted; no other value can become an option
 * or shell syntax. Empty and false options are left out, and a list gives its option for each
 * element, even an empty one.
 */
export function holdfast(
  subcommand: string,
  operands: readonly Word[] = [],
  options: Options = {},
) {
  const flags = Object.entries(options).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => {
      if (value === undefined || value === false || values === "") return [];
      if (value === true) return `--${name}`;
      const text = String(value);
      return `--${name}${text.startsWith("-") ? "=" : " "}${quote(text)}`;
    }),
  );
  const words = operands.map(String);
  const rest = words.some((word) => word.startsWith("-"))
    ? [...flags, "--", ...words.map(quote)]
    : [...words.map(quote), ...flags];
  return ["holdfast", subcommand, ...rest].join(" ");
}
