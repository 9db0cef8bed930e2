export interface Remedy {
  /** "destination resume". */
  verb: string;
  operand: string;
  options: Record<string, string | undefined>;
}

/** Reads the command that ends an automatic action. Each of its options has a value. */
export function parseRemedy(command: string): Remedy {
  const [, group, verb, ...words] = (command.match(/(?:'[^']*'|\\.|[^\s'\\])+/g) ?? []).map(
    (word) => word.replace(/'([^']*)'|\\(.)/g, "$1$2"),
  );
  const remedy: Remedy = { verb: `${group} ${verb}`, operand: "", options: {} };
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (word.startsWith("--")) remedy.options[word.slice(2)] = words.shift();
    else remedy.operand = word;
  }
  return remedy;
}
