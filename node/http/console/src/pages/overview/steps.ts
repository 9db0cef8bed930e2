import { AccessRole } from "@proto/access_pb";
import type { Account } from "@proto/accounts_pb";
import type { PolicySummary } from "@proto/admin_pb";
import type { DkimKey } from "@proto/dkim_pb";
import type { HostedDomainState } from "@proto/hosted_pb";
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
  /** The first hosted domains. */
  hosted: HostedDomainState[];
  /** The first of them that fails its readiness check, or has not been checked yet. */
  unready?: string;
  delivered: boolean;
}

function receivingSteps({ hosted, unready, policy }: Setup): Step[] {
  const [first] = hosted;
  if (!first) return [];
  const nameOf = ({ settings }: HostedDomainState) => settings?.domain ?? "";
  const unlisted = hosted.find(({ hasRecipientList }) => !hasRecipientList);
  return [
    {
      title: "Load the recipients",
      text: "With a list, the nodes know the mailboxes while the primary is down.",
      done: !unlisted,
      optional: true,
      links: {
        "Show recipients": href("hosted", { domain: nameOf(unlisted ?? first), tab: "recipients" }),
      },
    },
    {
      title: "Filter spam as the primary does",
      text: "Spammers prefer a backup MX, because it often has weaker checks.",
      done: policy.filtersIncomingMail,
      optional: true,
      links: { "Show spam settings": href("settings", { tab: "receiving" }) },
    },
    {
      title: "Publish the MX records",
      text: "They must lead to the nodes, and the primary must accept recipients from each node.",
      done: !unready,
      links: { "Show readiness": to.hostedDomain(unready ?? nameOf(first)) },
    },
  ];
}

function signingStep(keys: DkimKey[]): Step {
  const done = keys.some(({ state }) => state === "signing");
  const waiting = done ? undefined : keys[0]?.domain;
  return {
    title: "Sign your mail with DKIM",
    text: waiting
      ? `The key of ${waiting} signs once you have published its DNS record.`
      : "Large receivers reject unsigned mail.",
    done,
    optional: true,
    links: waiting
      ? { "Show DNS records": to.sendingDomain(waiting) }
      : { "Add sending domain": to.dialog("sending-domains", "Add domain") },
  };
}

function sendingSteps({ policy, keys }: Setup): Step[] {
  return [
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
  ];
}

export function stepsOf(setup: Setup): Step[] {
  const { accounts, policy, users, hosted, delivered } = setup;
  const hasClients = users.length > 0 || policy.acceptsRemoteMail;
  const sends = hasClients || hosted.length === 0;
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
      done: hasClients || hosted.length > 0,
      links: {
        "Add user": to.dialog("senders", "Add user"),
        "Trust a network": href("settings", { tab: "networks" }),
        "Add hosted domain": to.dialog("hosted", "Add domain"),
      },
    },
    ...(sends ? sendingSteps(setup) : []),
    ...receivingSteps(setup),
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
