import { Admin } from "@proto/admin_pb";
import { Kept, type KeptCopy } from "@proto/kept_pb";
import { RotateCw, Send } from "lucide-react";
import { change } from "@/api";
import { holdfast, plural, visible } from "@/lib";
import { Action, REASON } from "@/ui";
import { isDelivered, selectionOf } from "./useCopies";

export function RetryAction({ id }: { id: string }) {
  return (
    <Action
      label="Retry now"
      icon={RotateCw}
      method={Admin.method.queueRetry}
      fields={{ reason: REASON }}
      command={({ reason }) => holdfast("queue retry", [id], { reason })}
      run={async ({ reason }) => {
        const { refused } = await change(Admin.method.queueRetry, { queueIds: [id], reason });
        if (refused[0]) throw new Error(refused[0].reason);
        return "The next attempt is due now.";
      }}
    >
      Attempts the delivery now instead of at its scheduled time. Pauses and rate limits still
      apply.
    </Action>
  );
}

export function RedeliverAction({ id, copies }: { id: string; copies: KeptCopy[] }) {
  const allDelivered = copies.every(isDelivered);
  const select = (recipient: string) => ({
    ...selectionOf(
      id,
      copies.filter((copy) => !recipient || copy.recipient === recipient),
    ),
    recipient,
  });
  const options = {
    "": allDelivered ? "All" : "All that were not delivered",
    ...Object.fromEntries(
      copies.map(({ recipient, outcome }) => [recipient, `${visible(recipient)} (${outcome})`]),
    ),
  };
  return (
    <Action
      label="Redeliver"
      title="Redeliver this message"
      icon={Send}
      method={Kept.method.redeliverBegin}
      fields={{
        recipient: { label: "Recipients", options, when: () => copies.length > 1 },
        to: {
          label: "Deliver to",
          hint: "Another mailbox. Leave it empty for the original recipients.",
        },
        reason: REASON,
      }}
      command={({ recipient, to, reason }) => {
        const { queueIds, domains, ...kinds } = { domains: undefined, ...select(recipient) };
        return holdfast("redeliver", queueIds, {
          ...kinds,
          domain: domains,
          "deliver-to": to,
          reason,
        });
      }}
      run={async ({ recipient, to, reason }) => {
        const { job } = await change(Kept.method.redeliverBegin, {
          selection: select(recipient),
          to,
          reason,
        });
        let state = await change(Kept.method.redeliverStep, { job });
        while (!state.done) state = await change(Kept.method.redeliverStep, { job });
        if (!state.messages) {
          throw new Error(
            "Nothing was queued: an earlier redelivery is waiting, the user is suspended, or the message may have arrived. The command with --dry-run says which.",
          );
        }
        return `Queued ${plural(state.messages, "message")} for redelivery${state.skipped ? `, and skipped ${plural(state.skipped, "recipient")}` : ""}.`;
      }}
    >
      Queues the kept copy under a new queue ID.
      {allDelivered && " It was delivered before, so the recipient may get it twice."}
      {copies.some(({ dsn }) => dsn === "delivered" || dsn === "pending") &&
        " The sender is told of the failure, and may also send it again."}
    </Action>
  );
}
