import { useEffect, useEffectEvent, useState } from "react";

const UNTYPED_COUNT_MAX = 100;

/** What must be typed before so many messages are destroyed, if anything. */
export const typedCount = (total = 0) => (total > UNTYPED_COUNT_MAX ? String(total) : undefined);

/** Counts once for each `key`. A query would be refreshed, and change what the user has agreed to. */
export function useDryRun<T>(run: (signal: AbortSignal) => Promise<T>, key = "") {
  const [state, setState] = useState<{ key?: string; counted?: T; error?: unknown }>({});
  const start = useEffectEvent(run);
  useEffect(() => {
    const stop = new AbortController();
    start(stop.signal).then(
      (counted) => stop.signal.aborted || setState({ key, counted }),
      (error) => stop.signal.aborted || setState({ key, error }),
    );
    return () => stop.abort();
  }, [key]);
  return state.key === key ? state : {};
}
