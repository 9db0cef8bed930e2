import { useEffect, useEffectEvent, useState } from "react";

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
