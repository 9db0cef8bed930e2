import type { MessageInitShape } from "@bufbuild/protobuf";
import { MessageState, type QueueFilterSchema } from "@proto/admin_pb";
import { parseDuration } from "@/lib/time";

/** Conditions by the names of the CLI's options, which are also the parameters of the route. */
export type Conditions = Record<string, string | undefined>;
export type Filter = MessageInitShape<typeof QueueFilterSchema>;

const STATES = new Map([
  ["", MessageState.MESSAGE_STATE_UNSET],
  ["active", MessageState.ACTIVE],
  ["deferred", MessageState.DEFERRED],
  ["held", MessageState.HELD],
  ["in-doubt", MessageState.IN_DOUBT],
]);

/** The parameters that are set and are named in `known`. */
export function conditionsOf(params: Conditions, known: object): Conditions {
  return Object.fromEntries(
    Object.entries(params).filter(([name, value]) => value && Object.hasOwn(known, name)),
  );
}

/** Throws for a misspelled parameter of the route, which would otherwise select more mail. */
export function checkNames(params: Conditions, fields: object, others: string[]): void {
  const known = [...Object.keys(fields), ...others];
  const unknown = Object.keys(params).find((name) => !known.includes(name));
  if (unknown) throw new Error(`This page's URL has the unknown condition "${unknown}".`);
}

function age(text: string | undefined): bigint {
  const seconds = text ? parseDuration(text) : 0;
  if (text && (seconds === 0 || !Number.isSafeInteger(seconds))) {
    throw new Error(`The age "${text}" is out of range.`);
  }
  return BigInt(seconds);
}

/** Throws a message for the user: dropping a wrong condition would select more mail. */
export function filterOf(conditions: Conditions): Filter {
  const { destination, sender, recipient, user, client } = conditions;
  const state = STATES.get(conditions.state ?? "");
  if (state === undefined) throw new Error(`There is no state "${conditions.state}".`);
  return {
    all: Object.keys(conditions).length === 0,
    destination,
    sender,
    recipient,
    user,
    client,
    state,
    nextHop: conditions["next-hop"],
    ageSecondsMin: age(conditions["older-than"]),
    ageSecondsMax: age(conditions["newer-than"]),
    quarantined: Boolean(conditions.quarantined),
  };
}

export function optionsOf(conditions: Conditions) {
  const all = Object.keys(conditions).length === 0;
  return { ...conditions, quarantined: Boolean(conditions.quarantined), all };
}

/** "20m", "1h20m" or "1d". Empty for no bound. */
export function ageText(minutes = 0): string {
  const parts = {
    d: Math.floor(minutes / 1440),
    h: Math.floor(minutes / 60) % 24,
    m: minutes % 60,
  };
  return Object.entries(parts)
    .map(([unit, value]) => (value ? value + unit : ""))
    .join("");
}
