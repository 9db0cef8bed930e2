import { type Mailing, Mailings, ChangeMailingRequest_Action as Verb } from "@proto/mailing_pb";
import { Pause, Play } from "lucide-react";
import { change } from "@/api";
import { countsOf, nameOf } from "@/features/mailings/progress";
import { holdfast, label, plural } from "@/lib";
import { Action, countToConfirm, Incomplete, REASON } from "@/ui";

const { changeMailing } = Mailings.method;

export function MailingActions({ mailing }: { mailing: Mailing }) {
  const { id, state } = mailing;
  const { waiting } = countsOf(mailing);
  const common = (action: Verb, done: string) => ({
    title: `${label(Verb[action])} ${nameOf(mailing)}`,
    method: changeMailing,
    fields: { reason: REASON },
    command: (options: { reason: string }) =>
      holdfast(`mailing ${Verb[action].toLowerCase()}`, [id], options),
    run: async ({ reason }: { reason: string }) => {
      const response = await change(changeMailing, { id, action, reason });
      return response.lateGroups.length > 0 ? <Incomplete of={response} /> : done;
    },
  });
  // A finished campaign can get more mail.
  if (state === "cancelled" || (state === "finished" && !mailing.campaign)) return null;
  return (
    <>
      <Action
        label="Cancel mailing"
        kind="danger"
        danger
        confirm={countToConfirm(waiting)}
        {...common(Verb.CANCEL, "The mailing is cancelled.")}
      >
        This removes the mail for {plural(waiting, "waiting recipient")}, and cannot be undone.
      </Action>
      {state === "paused" ? (
        <Action
          label="Resume"
          kind="primary"
          icon={Play}
          {...common(Verb.RESUME, "The mailing continues.")}
        >
          Delivery continues for {plural(waiting, "recipient")}.
        </Action>
      ) : (
        <Action
          label="Pause"
          kind="primary"
          icon={Pause}
          disabled={state === "draft"}
          {...common(Verb.PAUSE, "The mailing is paused.")}
        >
          Deliveries in progress finish. The other mail waits until you resume the mailing.
        </Action>
      )}
    </>
  );
}
