// Limits and suppressions belong to a user, so a mailing should have the user who sends from its address.

interface Candidate {
  name: string;
  rights?: { senders: string[] };
}

const addressOf = (from: string) => (/<([^<>]*)>\s*$/.exec(from)?.[1] ?? from).trim().toLowerCase();

/**
 * Among the users who may send from the address: that of its latest mailing, or else the only one
 * with the most specific permission. Empty if there is none. `mailings` has the newest first.
 */
export function usualSender(
  from: string,
  users: Candidate[],
  mailings: { from: string; user: string }[],
): string {
  const address = addressOf(from);
  const at = address.lastIndexOf("@");
  if (at < 1) return "";
  const permitted = (entry: string) =>
    users.filter(({ rights }) => rights?.senders.some((one) => one.toLowerCase() === entry));
  const [exact, byDomain] = [permitted(address), permitted(address.slice(at))];
  const unrestricted = users.filter(({ rights }) => !rights?.senders.length);
  const names = new Set([...exact, ...byDomain, ...unrestricted].map(({ name }) => name));
  const latest = mailings.find((one) => names.has(one.user) && addressOf(one.from) === address);
  const [first, second] = [exact, byDomain, unrestricted].find(({ length }) => length > 0) ?? [];
  return latest?.user ?? (first && !second ? first.name : "");
}
