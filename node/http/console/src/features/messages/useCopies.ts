import type { TracedMessage } from "@proto/history_pb";
import { Kept, type KeptListResponse } from "@proto/kept_pb";
import { usePages } from "@/api";
import { isRejection } from "./outcomes";

const UNDELIVERED = { failed: true, removed: true, quarantined: true };
const PAGING = {
  rows: ({ copies }: KeptListResponse) => copies,
  next: ({ nextPageToken }: KeptListResponse) =>
    nextPageToken.length ? { pageToken: nextPageToken } : undefined,
};

/** The kept copies of a message, dead letters first. */
export function useCopies(id: string, message: TracedMessage | undefined) {
  const letters = usePages(
    Kept.method.keptList,
    { selection: { queueIds: [id], ...UNDELIVERED }, pageSize: 1000 },
    { ...PAGING, enabled: !message || !isRejection(message) },
  );
  // Delivered copies are indexed by domain and time, but not by id.
  const deliveries = message?.events.filter(({ type }) => type === "delivered") ?? [];
  const selection = {
    queueIds: [id],
    delivered: true,
    domains: [
      ...new Set(
        deliveries.flatMap(({ recipients }) => recipients.map((one) => one.replace(/.*@/, ""))),
      ),
    ],
    since: { seconds: (deliveries[0]?.time?.seconds ?? 0n) - 60n },
    until: { seconds: (deliveries.at(-1)?.time?.seconds ?? 0n) + 60n },
  };
  const delivered = usePages(
    Kept.method.keptList,
    { selection, pageSize: 1000 },
    { ...PAGING, every: false, enabled: deliveries.length > 0 },
  );
  return {
    copies: [...(letters.data ?? []), ...(delivered.data ?? [])],
    known: Boolean(letters.data && (delivered.data || deliveries.length === 0)),
    error: letters.error ?? delivered.error,
  };
}
