import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { CountedMail, QueueActionResponse } from "@proto/admin_pb";
import { plural } from "@/lib/format";

export interface Tally extends Pick<QueueActionResponse, "refused" | "lateGroups" | "mailings"> {
  messages: number;
  recipients: number;
  keptSeconds: number;
  skippedQuarantined: number;
  skippedScheduled: number;
  asOf?: Timestamp;
  /** What each call of a dry run has selected. */
  pages: CountedMail[];
}

/** Follows the cursor of a queue action to its end, and adds up the responses. */
export async function tally(
  call: (cursor: string, sum: Tally, index: number) => Promise<QueueActionResponse>,
): Promise<Tally> {
  const sum: Tally = {
    messages: 0,
    recipients: 0,
    keptSeconds: 0,
    skippedQuarantined: 0,
    skippedScheduled: 0,
    pages: [],
    refused: [],
    lateGroups: [],
    mailings: [],
  };
  let cursor = "";
  let index = 0;
  do {
    const page = await call(cursor, sum, index++);
    sum.messages += Number(page.messagesTouched);
    sum.recipients += Number(page.recipientsTouched);
    sum.skippedQuarantined += Number(page.skippedQuarantined);
    sum.skippedScheduled += Number(page.skippedScheduled);
    if (page.counted) sum.pages.push(page.counted);
    sum.keptSeconds ||= page.keptSeconds;
    sum.asOf ??= page.asOf;
    sum.refused.push(...page.refused);
    sum.lateGroups.push(...page.lateGroups);
    sum.mailings.push(...page.mailings);
    cursor = page.nextCursor;
  } while (cursor);
  return sum;
}

/** "3 messages and 1 mailing". */
export function amount({ messages, mailings }: Tally): string {
  const also = mailings.length > 0 ? ` and ${plural(mailings.length, "mailing")}` : "";
  return plural(messages, "message") + also;
}
