import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { QueueActionResponse } from "@proto/admin_pb";
import { plural } from "@/lib/format";

export interface Tally extends Pick<QueueActionResponse, "refused" | "lateGroups" | "mailings"> {
  messages: number;
  recipients: number;
  keptSeconds: number;
  skippedQuarantined: number;
  asOf?: Timestamp;
}

/** Follows the cursor of a queue action to its end, and adds up the responses. */
export async function tally(
  call: (cursor: string, sum: Tally) => Promise<QueueActionResponse>,
): Promise<Tally> {
  const sum: Tally = {
    messages: 0,
    recipients: 0,
    keptSeconds: 0,
    skippedQuarantined: 0,
    refused: [],
    lateGroups: [],
    mailings: [],
  };
  let cursor = "";
  do {
    const page = await call(cursor, sum);
    sum.messages += Number(page.messagesTouched);
    sum.recipients += Number(page.recipientsTouched);
    sum.skippedQuarantined += Number(page.skippedQuarantined);
    sum.keptSeconds ||= page.keptSeconds;
    sum.asOf ??= page.asOf;
    sum.refused.push(...page.refused);
    sum.lateGroups.push(...page.lateGroups);
    sum.mailings.push(...page.mailings);
    cursor = page.nextCursor;
  } while (cursor);
  return sum;
}

/** In a busy queue, messages change their state all the time. */
const GROWTH_MAX = 1.1;

/** Whether a second count is clearly more than the user has agreed to. */
export function exceeds<T extends Pick<Tally, "messages" | "mailings">>(now: T, agreed: T) {
  return (
    now.messages > agreed.messages * GROWTH_MAX ||
    now.mailings.some((id) => !agreed.mailings.includes(id))
  );
}

/** "3 messages and 1 mailing". */
export function amount({ messages, mailings }: Tally): string {
  const also = mailings.length > 0 ? ` and ${plural(mailings.length, "mailing")}` : "";
  return plural(messages, "message") + also;
}
