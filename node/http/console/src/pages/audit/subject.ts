import { href, to } from "@/lib/routes";

/** The view of what an entry of the audit log changed, if it still has one. */
export function subjectOf(verb: string, detail: string): string | undefined {
  const [first = "", second = ""] = detail.split(/[\s,:/]+/);
  const [group] = verb.split(" ");
  if (group === "queue" && /^[0-9A-Z]{16}$/.test(first)) return to.message(first);
  if (verb === `${group} remove`) return undefined;
  if (group === "policy" && first === "version") return to.policyVersion(Number(second));
  if (group === "mailing" && /^[0-9A-Z]{16}$/.test(first)) return to.mailing(first);
  if (first === "destination" && second !== "*") return to.destination(second);
  if (group === "user") return to.sender(first);
  if (group === "webhook") return to.webhook(first);
  if (group === "dkim" && first.includes(".")) return to.sendingDomain(first);
  return group === "admin" ? href("administrators") : undefined;
}
