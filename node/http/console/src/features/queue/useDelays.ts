import { MessageState, type QueueEntry } from "@proto/admin_pb";
import { Explain } from "@proto/explain_pb";
import { useQueries } from "@tanstack/react-query";
import { read } from "@/api";
import { isPause } from "@/features/destinations/delays";
import { toMs } from "@/lib";

/** An explanation asks the DNS and the leader of the message's group. */
export const WHY_EVERY_MS = 15_000;
const OVERDUE_MS = 3000;
const QUESTIONS_MAX = 4;

const isUnexplained = ({ state, delay, stateReason, nextAttempt }: QueueEntry) =>
  state !== MessageState.HELD &&
  !delay &&
  !stateReason &&
  nextAttempt &&
  toMs(nextAttempt) < Date.now() - OVERDUE_MS;

/** Adds the delays that only another node knows. One overdue message stands for its destination. */
export function useDelays(rows: QueueEntry[] = []): QueueEntry[] {
  const samples = new Map(rows.filter(isUnexplained).map((row) => [row.destination, row.queueId]));
  const answers = useQueries({
    queries: [...samples].slice(0, QUESTIONS_MAX).map(([destination, queueId]) => ({
      queryKey: ["delay", destination],
      queryFn: () => read(Explain.method.queueWhy, { queueId }),
      refetchInterval: WHY_EVERY_MS,
    })),
  }).flatMap(({ data, error }) => (error ? [] : (data?.destinations ?? [])));
  return rows.map((row) => {
    const delay = answers.find(({ destination }) => destination === row.destination)?.delay;
    // A pause or a stream's limit may apply to the sample alone, and each node has its own times.
    const applies = delay && isUnexplained(row) && !isPause(delay) && !delay.ofStream;
    return applies ? { ...row, delay: { ...delay, until: undefined } } : row;
  });
}
