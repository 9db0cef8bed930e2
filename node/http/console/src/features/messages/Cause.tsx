import type { MailEvent } from "@proto/history_pb";
import { ReplyAdvice } from "@/features/destinations/ReplyAdvice";
import { href, to } from "@/lib";
import { Facts, Text } from "@/ui";
import { hostOf, replyOf } from "./outcomes";

/** By MailEvent.bounce_class. */
const BOUNCES: Record<string, [cause: string, remedy: string]> = {
  unknown_user: [
    "The address does not exist.",
    "Check its spelling, or ask the recipient for a current address.",
  ],
  full: ["The mailbox is full.", "Send the message again after the recipient has made room."],
  blocked: [
    "The receiver blocks this relay.",
    "Check the block lists and reverse DNS of the source address, and ask the receiver to lift the block.",
  ],
  policy: [
    "The receiver refuses this sender or content.",
    "Check SPF, DKIM and DMARC of the sender's domain, and the message's links and attachments.",
  ],
};

/** Why a next hop bounced or deferred the mail, and what to do. */
export function ReplyCause({ event }: { event: MailEvent }) {
  const [cause, advice] = BOUNCES[event.bounceClass] ?? [];
  const reply = event.code >= 400 && !event.actor ? replyOf(event) : "";
  return <ReplyAdvice reply={reply} host={hostOf(event.remote)} cause={cause} advice={advice} />;
}

function rejectionRemedy({
  type,
  code,
  enhanced,
  command,
  client,
  user,
  recipients: [first = ""],
}: MailEvent) {
  if (type === "login_failed") {
    return (
      <>
        Compare the client's settings with{" "}
        <a href={user ? to.sender(user) : href("senders")}>the user's</a>: its name, password or
        key, and networks. Unknown names are not recorded.
      </>
    );
  }
  if (code === 0)
    return "The session failed before any mail was sent. Check the client's port, its TLS mode, its login, and the certificates that it trusts.";
  if (code < 500)
    return "A mail server tries again by itself. Look for a later attempt by this sender.";
  if (enhanced === "5.1.1") {
    return (
      <>
        Check the spelling. If the mailbox exists, add it to{" "}
        <a href={to.hostedDomain(first.replace(/.*@/, ""))}>the domain's recipients</a>. Then the
        sender must send the message again.
      </>
    );
  }
  if (code === 530 || (command === "RCPT" && enhanced === "5.7.1")) {
    return (
      <>
        Correct what the reply names. To relay, the client must log in as{" "}
        <a href={href("senders")}>a user</a>, or its address <Text>{hostOf(client)}</Text> must be
        under <a href={href("settings", { tab: "networks" })}>Trusted networks</a>. A{" "}
        <a href={href("settings", { tab: "rules" })}>rule</a> can refuse mail, but does not permit
        relaying. Other clients can send only to <a href={href("hosted")}>hosted domains</a>.
      </>
    );
  }
  return "The message was not stored. Correct what the reply names; then the sender must send it again.";
}

export const RejectionCause = ({ event }: { event: MailEvent }) => (
  <Facts items={{ "What to do": rejectionRemedy(event) }} />
);
