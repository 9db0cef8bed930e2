import { Kept, type KeptSelection, type RedeliverBeginResponse } from "@proto/kept_pb";
import { useState } from "react";
import { allPages, change } from "@/api";
import { useDryRun } from "@/features/queue/useDryRun";
import { count, holdfast, plural } from "@/lib";
import { ErrorNotice, Field, FormDialog, Incomplete, Loading, Notice, REASON, Text } from "@/ui";
import { nextPage, runJob, untilNow, useMayRedeliverAny } from "./calls";
import { optionsOf } from "./selection";

/** What a redelivery skips unless it is included: the counter, the option and its text. */
const OPTIONAL = [
  ["told", "told", "mail whose sender got a bounce"],
  ["spam", "spam", "mail that was refused as spam"],
  ["dsn", "dsn", "the cluster's own bounces and notifications"],
  ["neverKnown", "never-known", "mail to unknown recipients"],
  ["inDoubt", "in-doubt", "mail that may have arrived"],
] as const;

async function countCopies(asked: KeptSelection, signal: AbortSignal) {
  const selection = await untilNow(asked);
  const request = { selection, dryRun: true, partial: true };
  const pages: RedeliverBeginResponse[] = [];
  for await (const page of allPages(Kept.method.redeliverBegin, request, nextPage, signal)) {
    pages.push(page);
  }
  return { selection, pages };
}

interface Props {
  selection: KeptSelection;
  /** Of a single message. */
  recipients?: string[];
  /** The other mailboxes that have got this mail already. */
  sentTo?: string[];
}

export function RedeliverDialog({ selection, recipients = [], sentTo = [] }: Props) {
  const unrestricted = useMayRedeliverAny();
  const [include, setInclude] = useState<string[]>([]);
  // After Stop or an error, a second job would send the same mail again.
  const [begun, setBegun] = useState("");
  const [recounts, setRecounts] = useState(0);
  const { counted, error } = useDryRun(
    (signal) => countCopies({ ...selection, include }, signal),
    `${include} ${recounts}`,
  );
  const pages = counted?.pages ?? [];
  const sum = (part: (page: RedeliverBeginResponse) => bigint | undefined) =>
    pages.reduce((total, page) => total + Number(part(page) ?? 0), 0);
  const messages = sum((page) => page.messages);
  const repeats = sum((page) => page.redeliveredBefore);
  const names = recipients.join(", ") || selection.recipient;
  const gaps = pages.map((page) => page.incomplete).filter(Boolean);
  const partial = gaps.length > 0;
  const notes = {
    "skipped, because an earlier redelivery is still queued": sum((page) => page.skipped?.waiting),
    "skipped, because the sending user is paused or was replaced": sum(
      (page) => page.skipped?.suspended,
    ),
    "skipped, because the address is suppressed": sum((page) => page.skipped?.suppressed),
    "skipped, because the policy suppresses the address": sum(
      (page) => page.skipped?.suppressedByPolicy,
    ),
    "may get the mail twice, because the sender got a bounce": sum((page) => page.told),
  };
  return (
    <FormDialog
      title={`Redeliver ${counted ? plural(messages, "message") : "messages"}`}
      submit={begun ? "Continue" : "Redeliver"}
      disabled={messages === 0}
      fields={{
        reason: { ...REASON, readOnly: Boolean(begun) },
        to: {
          label: "Deliver to",
          placeholder: selection.recipient || "The original recipients",
          hint: "Leave it empty, or enter a corrected address.",
          when: () => unrestricted && recipients.length <= 1,
          inputMode: "email",
          readOnly: Boolean(begun),
        },
        again: {
          label: "Send it once more",
          type: "checkbox",
          required: true,
          when: () => repeats > 0,
        },
      }}
      command={({ to, reason }) =>
        holdfast("redeliver", selection.queueIds, {
          ...optionsOf(selection),
          include,
          partial,
          "deliver-to": to,
          reason,
        })
      }
      run={async ({ to, reason }, task) => {
        if (begun) return runJob(begun, task);
        const now = await countCopies({ ...selection, include }, task.signal);
        if (now.pages.reduce((total, page) => total + page.redeliveredBefore, 0n) > repeats) {
          setRecounts(recounts + 1);
          throw new Error("Somebody else has redelivered this mail meanwhile. Nothing was queued.");
        }
        const { job } = await change(Kept.method.redeliverBegin, {
          to,
          reason,
          selection: counted?.selection,
          partial,
        });
        setBegun(job);
        return runJob(job, task);
      }}
    >
      <div className="stack tight">
        <p>
          The mail
          {names && (
            <>
              {" "}
              for <Text>{names}</Text>
            </>
          )}{" "}
          is queued again under a new queue ID.{" "}
          {selection.delivered
            ? "It was delivered before, so it may arrive twice."
            : "Fix the cause first; another failure sends no bounce."}
        </p>
        {repeats > 0 && (
          <Notice tone="attention" title="This mail was redelivered before.">
            <Text>{`It went to ${sentTo.join(", ") || plural(repeats, "recipient")}, and may now arrive twice.`}</Text>
          </Notice>
        )}
        {OPTIONAL.map(([counter, name, text]) => {
          const skipped = sum((page) => page.skipped?.[counter]);
          return (
            !begun &&
            unrestricted &&
            (skipped > 0 || include.includes(name)) && (
              <Field
                key={name}
                type="checkbox"
                label={`Include ${text}${skipped ? ` (${count(skipped)})` : ""}`}
                value={include.includes(name)}
                onChange={(on) =>
                  setInclude(on ? [...include, name] : include.filter((one) => one !== name))
                }
              />
            )
          );
        })}
        {Object.entries(notes).map(
          ([text, total]) =>
            total > 0 && (
              <Notice key={text}>
                {plural(total, "recipient")} {text}.
              </Notice>
            ),
        )}
        {!counted && !error && <Loading />}
        <Incomplete also={gaps} />
        <ErrorNotice error={error} />
      </div>
    </FormDialog>
  );
}
