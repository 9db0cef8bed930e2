import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { fieldOf, type Query } from "@/api";
import { Findings } from "@/features/lists/Findings";
import { href, navigate, plural, to } from "@/lib";
import {
  ErrorNotice,
  Facts,
  FormDialog,
  Loaded,
  Notice,
  type Task,
  Text,
  Time,
  Warnings,
} from "@/ui";
import { commandOf, type Draft, discard, timesOf } from "./draft";
import { review, send, sendSample } from "./submit";

/** The result of a dry run. An error of the stream links to its settings; the draft stays. */
export function Checked<T>(props: { query: Query<T>; children: (data: T) => ReactNode }) {
  const { error } = props.query;
  if (fieldOf(error) !== "stream") return <Loaded {...props} />;
  return (
    <ErrorNotice
      error={error}
      actions={
        <a className="button" href={href("settings", { tab: "streams" })}>
          Edit streams
        </a>
      }
    />
  );
}

export function TestDialog({ draft }: { draft: Draft }) {
  return (
    <FormDialog
      title="Send a test"
      submit="Send test"
      fields={{ address: { label: "To", required: true, inputMode: "email" } }}
      command={({ address }) => commandOf(draft, { "test-to": address || "ADDRESS" })}
      run={async ({ address }, { signal }) => {
        const { id, response } = await sendSample(draft, address, signal);
        return (
          <>
            <Notice tone="well">
              The test for <Text>{address}</Text> is queued.{" "}
              <a href={to.mailing(id)}>Follow its delivery</a>
            </Notice>
            <Warnings of={response} />
          </>
        );
      }}
    >
      One message, with the values of the list's first row.
    </FormDialog>
  );
}

export function SendDialog({ draft }: { draft: Draft }) {
  const query = useQuery({
    queryKey: ["mailing review"],
    queryFn: ({ signal }) => review(draft, signal),
    staleTime: "static",
    gcTime: 0,
  });
  const { valid = 0, invalid = 0 } = query.data ?? {};
  const { startAt } = timesOf(draft);

  async function run(_: unknown, task: Task) {
    if (!query.data) return;
    const { id, repeated } = await send(draft, query.data, task);
    if (repeated) {
      return (
        <Notice tone="attention" title="Nothing more was sent.">
          This list and message were <a href={to.mailing(id)}>already submitted</a>. To send them
          again, give the mailing another name.
        </Notice>
      );
    }
    discard();
    navigate(to.mailing(id));
    return startAt ? "The mailing is scheduled." : "The mailing has started.";
  }

  return (
    <FormDialog
      title="Review the mailing"
      submit={startAt ? "Schedule" : "Send"}
      disabled={valid === 0}
      fields={{
        skip: {
          label: `Omit ${plural(invalid, "invalid row")}`,
          type: "checkbox",
          required: true,
          when: () => invalid && valid,
        },
      }}
      command={({ skip }) => commandOf(draft, { "skip-invalid": skip })}
      run={run}
    >
      <Checked query={query}>
        {(checked) => (
          <>
            <Facts
              items={{
                To: <strong>{plural(valid, "recipient")}</strong>,
                From: draft.from,
                User: draft.user || "None",
                Subject: draft.subject,
                Start: startAt ? <Time at={startAt} full /> : "At once",
              }}
            />
            <Warnings of={checked} />
            <Findings tone="trouble" lines={checked.problems} />
          </>
        )}
      </Checked>
    </FormDialog>
  );
}
