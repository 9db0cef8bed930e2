import { change, read } from "@/api";
import { count, duration, holdfast, label, plural } from "@/lib";
import {
  Button,
  type ButtonProps,
  countToConfirm,
  ErrorNotice,
  FormDialog,
  Incomplete,
  Loading,
  MailingLink,
  Notice,
  openDialog,
  REASON,
  Text,
} from "@/ui";
import { type Conditions, filterOf, optionsOf } from "./filter";
import { amount, type Tally, tally } from "./tally";
import { useDryRun } from "./useDryRun";
import { VERBS, type Verb } from "./verbs";

interface QueueActionProps {
  verb: Verb;
  /** Queue ids, or a filter. */
  mail: string[] | Conditions;
  /** Of a single message: the waiting ones, which the dialog names. */
  recipients?: string[];
  onDone?: () => void;
}

/** A dry run of a reroute needs a target, which does not affect the count. */
const ANY_DOMAIN = "example.com";

/** A mailing can have any number of recipients, which the count does not include. */
const confirmation = ({ messages, mailings }: Tally) =>
  countToConfirm(messages) ??
  (mailings.length > 0 ? plural(mailings.length, "mailing") : undefined);

const Cancellations = ({ sum }: { sum: Tally }) =>
  sum.mailings.length > 0 && (
    <Notice tone="attention" title="These mailings are also cancelled, which cannot be undone:">
      <div className="row">
        {sum.mailings.map((id) => (
          <MailingLink key={id} id={id} />
        ))}
      </div>
    </Notice>
  );

const Skipped = ({ sum }: { sum: Tally }) => (
  <Incomplete of={sum} also={sum.refused.map(({ queueId, reason }) => `${queueId}: ${reason}`)} />
);

function outcome(verb: Verb, sum: Tally) {
  const kept = sum.keptSeconds ? ` Dead letters are kept for ${duration(sum.keptSeconds)}.` : "";
  const left = sum.skippedQuarantined
    ? ` Left ${count(sum.skippedQuarantined)} in quarantine.`
    : "";
  const text = `${VERBS[verb].done} ${amount(sum)}.${kept}${left}`;
  if (sum.lateGroups.length + sum.refused.length === 0) return text;
  return (
    <>
      <p>{text}</p>
      <Skipped sum={sum} />
    </>
  );
}

function QueueActionDialog({ verb, mail, recipients, onDone }: QueueActionProps) {
  const { method, effect, done } = VERBS[verb];
  const byId = Array.isArray(mail);
  const selection = byId ? { queueIds: mail } : { filter: filterOf(mail) };
  const dryRun = {
    ...selection,
    dryRun: true,
    toDestination: verb === "reroute" ? ANY_DOMAIN : "",
  };
  const { counted, error } = useDryRun((signal) =>
    tally((cursor, { asOf }) => read(method, { ...dryRun, cursor, asOf }, { signal })),
  );
  const destroys = verb === "remove" || verb === "bounce";
  const applies = counted && counted.messages + counted.mailings.length > 0;
  const quarantined = counted?.skippedQuarantined ?? 0;
  return (
    <FormDialog
      title={`${label(verb)} ${counted ? amount(counted) : "messages"}`}
      submit={label(verb)}
      danger={destroys}
      // With a group missing, the count could be far below what is destroyed.
      disabled={
        !counted || !(applies || quarantined) || (destroys && counted.lateGroups.length > 0)
      }
      confirm={destroys && counted ? confirmation(counted) : undefined}
      fields={{
        via: {
          label: "Use the route of",
          placeholder: "other.example",
          errorsOf: ["toDestination"],
          required: true,
          when: () => verb === "reroute",
        },
        quarantined: {
          label: `Include ${count(quarantined)} quarantined`,
          hint: "Read quarantined mail before you release it.",
          type: "checkbox",
          when: () => quarantined > 0,
        },
        reason: { ...REASON, required: verb !== "retry" && verb !== "release" },
        purge: {
          label: "Erase at once, and keep no dead letters",
          type: "checkbox",
          when: () => verb === "remove",
        },
      }}
      command={({ purge, quarantined, ...values }) =>
        holdfast(`queue ${verb}`, byId ? mail : [], {
          ...(byId ? {} : optionsOf(mail)),
          ...values,
          purge,
          "include-quarantined": quarantined,
        })
      }
      run={async ({ via, reason, purge, quarantined }, { progress, signal }) => {
        const request = {
          ...selection,
          reason,
          toDestination: via,
          purge,
          includeQuarantined: quarantined,
          asOf: counted?.asOf,
        };
        const sum = await tally((cursor, { messages }, index) => {
          if (cursor) progress(`${done} ${count(messages)} of ${count(counted?.messages ?? 0)}.`);
          signal.throwIfAborted();
          return change(method, { ...request, cursor, confirmed: counted?.pages[index] });
        });
        onDone?.();
        return outcome(verb, sum);
      }}
    >
      <div className="stack tight">
        <p>{effect}</p>
        {!counted && !error && <Loading />}
        {counted && !applies && !quarantined && (
          <strong>This applies to none of the selected messages.</strong>
        )}
        {recipients && (applies || quarantined > 0) && (
          <p>
            This affects the mail for <Text>{recipients.join(", ")}</Text>.
          </p>
        )}
        {applies && !recipients && (
          <p className="soft">
            This affects {plural(counted.recipients, "recipient")}.
            {byId &&
              counted.recipients > counted.messages &&
              " All waiting recipients of the selected messages are included."}
            {!byId && " Mail that was not counted is left alone."}
          </p>
        )}
        {counted && counted.skippedScheduled > 0 && (
          <p className="soft">
            This skips {plural(counted.skippedScheduled, "scheduled message")}.
          </p>
        )}
        {counted && destroys && <Cancellations sum={counted} />}
        {counted && <Skipped sum={counted} />}
        <ErrorNotice error={error} />
      </div>
    </FormDialog>
  );
}

/** Counts the mail, asks, and then acts on it. */
export function QueueButton({
  verb,
  mail,
  recipients,
  onDone,
  children = label(verb),
  ...button
}: QueueActionProps & ButtonProps) {
  const { icon, method } = VERBS[verb];
  return (
    <Button
      icon={icon}
      method={method}
      {...button}
      onClick={() =>
        openDialog(
          <QueueActionDialog verb={verb} mail={mail} recipients={recipients} onDone={onDone} />,
        )
      }
    >
      {children}
    </Button>
  );
}
