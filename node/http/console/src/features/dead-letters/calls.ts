import { AccessRole } from "@proto/access_pb";
import { Kept, type KeptSelection } from "@proto/kept_pb";
import { Overview } from "@proto/overview_pb";
import { change, read, useSession } from "@/api";
import { plural } from "@/lib";
import type { Task } from "@/ui";

/** The help desk may redeliver only one message, to its own recipients, that nobody has stopped. */
export const useMayRedeliverAny = () => useSession()?.role === AccessRole.OPERATOR;

export const nextPage = ({ nextPageToken }: { nextPageToken: Uint8Array }) =>
  nextPageToken.length > 0 ? { pageToken: nextPageToken } : undefined;

/** Leaves out mail that fails from now on. The overview has the time by the node's clock. */
export async function untilNow(selection: KeptSelection): Promise<KeptSelection> {
  if (selection.queueIds.length > 0) return selection;
  return { ...selection, until: (await read(Overview.method.look, {})).at };
}

/** Queues the rest of a redelivery job. */
export async function runJob(job: string, { progress, signal }: Task): Promise<string> {
  for (;;) {
    signal.throwIfAborted();
    const { messages, done } = await change(Kept.method.redeliverStep, { job });
    const text = `Queued ${plural(messages, "message")} for redelivery.`;
    if (done) return text;
    progress(`${text} A stopped job can be continued under Redeliveries.`);
  }
}
