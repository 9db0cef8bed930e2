import type { ErrorDetail } from "@proto/errors_pb";
import { Mailings } from "@proto/mailing_pb";
import { change, read } from "@/api";
import { count, plural, toMs } from "@/lib";
import type { Task } from "@/ui";
import { type Draft, requestOf, timesOf } from "./draft";

const { addMailingBatch, createMailing, parseList, startMailing } = Mailings.method;
const SLOW = { timeoutMs: 60_000 };
const PAST_MS_MAX = 600_000;

export const problemText = ({ line, text }: { line?: number; text: string }) =>
  line ? `Line ${line}: ${text}` : text;

export function readList(draft: Draft, signal: AbortSignal) {
  const { content } = requestOf(draft);
  return read(
    parseList,
    { list: draft.list?.bytes, column: draft.column, content },
    { signal, ...SLOW },
  );
}

export async function readRows(draft: Draft, signal: AbortSignal) {
  const { batches, refused, problems } = await readList(draft, signal);
  if (refused) throw new Error(problems.map(problemText).join("\n"));
  return batches.flatMap(({ recipients, lines }) =>
    recipients.map((recipient, index) => ({ recipient, line: lines[index] })),
  );
}

export type Row = Awaited<ReturnType<typeof readRows>>[number];

export async function render(draft: Draft, { recipient, line }: Row, signal: AbortSignal) {
  const {
    preview,
    problems: [problem],
  } = await read(
    createMailing,
    {
      ...requestOf(draft),
      recipients: [recipient],
      dryRun: true,
      preview: true,
      noWarnings: true,
      allowDeadLink: true,
    },
    { signal, ...SLOW },
  );
  if (!preview)
    throw new Error(problemText({ line, text: problem?.text ?? "There is no preview." }));
  return preview;
}

/** Checks every row against the template, and stores nothing. */
export async function review(draft: Draft, signal: AbortSignal) {
  const times = timesOf(draft);
  if (times.startAt && toMs(times.startAt) < Date.now() - PAST_MS_MAX) {
    throw new Error("The start is in the past. Leave it empty to start at once.");
  }
  const list = await readList(draft, signal);
  const request = {
    ...requestOf(draft),
    ...times,
    dryRun: true,
    skipInvalid: true,
    expectedRecipients: list.largestDomain,
    totalRecipients: list.valid,
  };
  const result = {
    list,
    valid: 0,
    invalid: list.invalid,
    problems: list.problems.map(problemText),
    warnings: [] as string[],
    warningDetails: [] as ErrorDetail[],
  };
  for (const [number, { recipients, lines }] of list.batches.entries()) {
    const verdict = await read(
      createMailing,
      { ...request, recipients, noWarnings: number > 0 },
      { signal, ...SLOW },
    );
    result.valid += verdict.valid;
    result.invalid += verdict.invalid;
    result.problems.push(
      ...verdict.problems.map(({ index, text }) => problemText({ line: lines[index], text })),
    );
    result.warnings.push(...verdict.warnings);
    result.warningDetails.push(...verdict.warningDetails);
  }
  return result;
}

export type Review = Awaited<ReturnType<typeof review>>;

export async function sendSample(draft: Draft, address: string, signal: AbortSignal) {
  const first = (await readList(draft, signal)).batches[0]?.recipients[0];
  const name = draft.name ? `test of ${draft.name}` : "test";
  const recipients = [{ address, name: first?.name, variables: first?.variables }];
  const request = { ...requestOf(draft), name, recipients, noSummary: true };
  const response = await change(createMailing, request, SLOW);
  const refusal =
    response.problems[0]?.text ??
    response.suppressions?.detail?.text ??
    response.suppressions?.reason;
  if (refusal || !response.mailing) throw new Error(`The test was not sent: ${refusal}`);
  return { id: response.mailing.id, response };
}

/** The same input names the same mailing, so that a second attempt cannot send it twice. */
async function keyOf(input: unknown): Promise<string> {
  const hash = await crypto.subtle.digest(
    "SHA-256",
    new TextEncoder().encode(JSON.stringify(input)),
  );
  return `console-${new BigUint64Array(hash, 0, 2).join("-")}`;
}

/** Uploads the list and starts the mailing, unless an earlier attempt did (`repeated`). */
export async function send(draft: Draft, { list }: Review, { progress, signal }: Task) {
  const request = { ...requestOf(draft), draft: true, noWarnings: true };
  const idempotencyKey = await keyOf([request, list.batches]);
  const { mailing } = await change(createMailing, { ...request, idempotencyKey });
  if (!mailing) throw new Error("The mailing was refused.");
  const { id } = mailing;
  if (mailing.state !== "draft") return { id, repeated: true };

  let batch = 0;
  let remainingRecipients = list.valid;
  for (const { recipients } of list.batches) {
    progress(
      `Uploaded ${count(list.valid - remainingRecipients)} of ${plural(list.valid, "recipient")}. Nothing has been sent yet.`,
    );
    const { refused } = await change(
      addMailingBatch,
      { id, batch, recipients, remainingRecipients, skipInvalid: true },
      SLOW,
    );
    // A batch whose rows are all skipped is not stored.
    if (!refused) batch++;
    remainingRecipients -= recipients.length;
    signal.throwIfAborted();
  }
  progress("");
  await change(startMailing, { id, batches: batch, ...timesOf(draft) });
  return { id, repeated: false };
}
