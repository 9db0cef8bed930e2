import { type Webhook, Webhooks } from "@proto/webhook_pb";
import { change } from "@/api";
import { holdfast, plural } from "@/lib";
import { Action, Notice, REASON, Text, Time } from "@/ui";

const { webhookResend } = Webhooks.method;

/** The events that the receiver has refused while it accepted others. */
export function SetAside({ webhook: { name, setAside } }: { webhook: Webhook }) {
  if (!setAside || setAside.events.length + Number(setAside.earlier) === 0) return null;
  const { events, earlier, earlierSince } = setAside;
  return (
    <Notice
      tone="attention"
      title={`${plural(events.length + Number(earlier), "event")} set aside`}
    >
      {events.map(({ id, type, time, problem }) => (
        <p key={id}>
          {id}, {type}, <Time at={time} full />: <Text>{problem}</Text>
        </p>
      ))}
      {earlier > 0n && (
        <p>
          To send the earlier ones, replay since <Time at={earlierSince} full />.
        </p>
      )}
      <div className="row">
        <Action
          label="Send again"
          method={webhookResend}
          fields={{ reason: REASON }}
          command={({ reason }) => holdfast("webhook resend", [name], { reason })}
          run={async ({ reason }) => {
            for (const { id } of events) await change(webhookResend, { name, eventId: id, reason });
            return `Sent ${plural(events.length, "event")}.`;
          }}
        >
          Posts each of these events now. Fix the handler first.
        </Action>
        <Action
          label="Discard"
          method={webhookResend}
          fields={{ reason: REASON }}
          command={({ reason }) => holdfast("webhook resend", [name], { discard: true, reason })}
          run={async ({ reason }) => {
            await change(webhookResend, { name, discard: true, reason });
            return "The events are no longer listed.";
          }}
        >
          The receiver does not get these events. They stay in the history.
        </Action>
      </div>
    </Notice>
  );
}
