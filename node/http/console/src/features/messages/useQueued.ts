import { Admin, type Delay, type RecipientStatus } from "@proto/admin_pb";
import { Explain } from "@proto/explain_pb";
import { useRead } from "@/api";
import { forMail } from "@/features/destinations/delays";
import { WHY_EVERY_MS } from "@/features/queue/useDelays";
import { toMs } from "@/lib";

/** A recipient that is still queued. */
export interface Pending {
  status: RecipientStatus;
  delay?: Delay;
}

/** The present state of a message in the queue. */
export function useQueued(queueId: string, enabled: boolean) {
  const show = useRead(Admin.method.queueShow, { queueId }, { enabled });
  const why = useRead(Explain.method.queueWhy, { queueId }, { every: WHY_EVERY_MS, enabled });
  const shown = enabled && !show.error ? show.data : undefined;
  const entry = shown?.message;
  function delayAt(destination: string) {
    const told = why.error
      ? undefined
      : why.data?.destinations.find((one) => one.destination === destination);
    // The group's leader may not have answered.
    if (told?.limits.length) return told.delay;
    return entry?.destination === destination ? entry.delay : undefined;
  }
  const pending: Pending[] = (shown?.recipients ?? [])
    .filter(({ outcome }) => outcome === "open" || outcome === "in doubt")
    .map((status) => ({
      status,
      delay: forMail(delayAt(status.destination), toMs(status.nextAttempt ?? 0) <= Date.now()),
    }));
  return { entry, pending, shown };
}

export type Queued = ReturnType<typeof useQueued>;
