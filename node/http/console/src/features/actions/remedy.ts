import type { Remedy } from "@proto/problems_pb";

export interface RemedyParts {
  /** "destination resume"; empty if there is no remedy. */
  verb: string;
  operand: string;
  /** Those that have a value. */
  options: Record<string, string | undefined>;
}

/** The flag `all` becomes the operand "*", as the admin API has it. */
export function partsOf(remedy: Remedy | undefined): RemedyParts {
  const { verb = "", operands = [], options = [] } = remedy ?? {};
  return {
    verb,
    operand: operands[0] ?? (options.some(({ name }) => name === "all") ? "*" : ""),
    options: Object.fromEntries(
      options.filter(({ value }) => value).map(({ name, value }) => [name, value]),
    ),
  };
}
