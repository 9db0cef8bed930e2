// A form takes a password where the policy has the name of a secret. Until it is stored, the
// password is part of the form's value, in a form that no name can have.
import { type Settings, textOf } from "@/features/policy/values";
import { readNextHop } from "./input";

const MARK = "\0";
/** Leaves room for a number within the 64 characters of a name. */
const STEM_MAX = 58;

export interface TypedSecret {
  /** The secret that the field has named so far, if any. */
  name: string;
  value: string;
}

export const writeSecret = ({ name, value }: TypedSecret): string =>
  value ? MARK + JSON.stringify({ name, value }) : name;

export const readSecret = (text: string): TypedSecret =>
  text.startsWith(MARK) ? JSON.parse(text.slice(1)) : { name: text, value: "" };

/** Settings without passwords, and the secrets to store for them. */
export interface Named {
  settings: Settings;
  secrets: TypedSecret[];
}

function withNames(typed: Settings, choose: (present: string, stem: string) => string): Named {
  const secrets: TypedSecret[] = [];
  function walk(settings: Settings, outer: string): Settings {
    const owner =
      readNextHop(textOf(settings, "next_hop")).host || textOf(settings, "name") || outer;
    const fields = Object.entries(settings).map(([field, values]) => [
      field,
      values?.map((one) => {
        if (typeof one !== "string") return walk(one, owner);
        const { name: present, value } = readSecret(one);
        if (!value) return one;
        const stem = [owner, field.replace(/_secret$/, "")].filter(Boolean).join("-");
        const name = choose(
          present,
          stem
            .replace(/[^a-z\d.]+/gi, "-")
            .slice(-STEM_MAX)
            .replace(/^\W+/, ""),
        );
        secrets.push({ name, value });
        return name;
      }),
    ]);
    return Object.fromEntries(fields);
  }
  return { settings: walk(typed, ""), secrets };
}

/** Nothing if a field has no secret yet, or if one secret would get two values. */
export function withPresentNames(typed: Settings): Named | undefined {
  const named = withNames(typed, (present) => present);
  const values = new Map(named.secrets.map(({ name, value }) => [name, value]));
  return named.secrets.every(({ name, value }) => name && values.get(name) === value)
    ? named
    : undefined;
}

/** Names such as "smtp.provider.example-password", of which none is `taken`. */
export function withNewNames(typed: Settings, taken: string[]): Named {
  const used = new Set(taken);
  return withNames(typed, (_, stem) => {
    let name = stem;
    for (let number = 2; used.has(name); number++) name = `${stem}-${number}`;
    used.add(name);
    return name;
  });
}
