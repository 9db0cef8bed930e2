import { AccessRole } from "@proto/access_pb";
import type { Account } from "@proto/accounts_pb";
import type { PolicySummary } from "@proto/admin_pb";
import type { DkimKey } from "@proto/dkim_pb";
import type { User } from "@proto/users_pb";
import { href, to } from "@/lib";

export interface Step {
  title: string;
  text: string;
  done: boolean;
  optional?: boolean;
  /** Routes by label. */
  links: Record<string, string>;
}

interface Setup {
  accounts: Account[];
  policy: PolicySummary;
  users: User[];
  keys: DkimKey[];
  hosted: boolean;
  delivered: boolean;
}

function signingStep(keys: DkimKey[]): Step {
  const done = keys.some(({ state }) => state === "signing");
  const waiting = done ? undefined : keys[0]?.domain;
  return {
    title: "Sign your mail with DKIM",
    text: waiting
      ? `The key of ${waiting} signs once you have published its DNS record.`
      : "Large receivers reject unsigned mail. A backup MX needs no key.",
    done,
    optional: true,
    links: waiting
      ? { "Show DNS records": to.sendingDomain(waiting) }
      : { "Add sending domain": to.dialog("sending-domains", "Add domain") },
  };
}

export function stepsOf({ accounts, policy, users, keys, hosted, delivered }: Setup): Step[] {
  return [
    {
      title: "Create an operator's account",
      text: "With an account, you log in without a link from the command line.",
      done: accounts.some(({ role }) => role === AccessRole.OPERATOR),
      links: { "Add administrator": to.dialog("administrators", "Add administrator") },
    },
    {
      title: "Set the postmaster's address",
      text: `Reports of problems go to ${policy.postmasterAddress || "this address"}.`,
      done: policy.postmasterAddress !== "",
      links: { "Set address": href("settings", { field: "postmaster_address" }) },
    },
    {
      title: "Choose whose mail to accept",
      text: "From users with a password, from trusted networks, or for hosted domains.",
      done: users.length > 0 || hosted || policy.acceptsRemoteMail,
      links: {
        "Add user": to.dialog("senders", "Add user"),
        "Trust a network": href("settings", { tab: "networks" }),
        "Add hosted domain": to.dialog("hosted", "Add domain"),
      },
    },
    {
      title: "Send through a provider",
      text: policy.smarthost
        ? `Mail leaves through ${policy.smarthost}.`
        : "Without a route, mail goes directly to each receiver on port 25.",
      done: policy.smarthost !== "",
      optional: true,
      links: policy.smarthost
        ? { "Show routes": href("settings") }
        : { "Add provider": to.dialog("settings", "Add provider") },
    },
    signingStep(keys),
    {
      title: "Deliver a first message",
      text: "Send one to an SMTP port of any node, and follow it under Messages.",
      done: delivered,
      links: {
        "Show ports": href("settings", { tab: "ports" }),
        "Show messages": href("messages"),
      },
    },
  ];
}
