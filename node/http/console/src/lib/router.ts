import { useMemo, useSyncExternalStore } from "react";
import { href, type Params, parseRoute, type Route } from "./routes";

function subscribe(listener: () => void) {
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}

export function useRoute(): Route {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => parseRoute(hash), [hash]);
}

export const useParams = () => useRoute().params;

/** The current route with some parameters changed. `undefined` removes one. */
export function here(changes: Params): string {
  const { page, params } = parseRoute(location.hash);
  return href(page, { ...params, ...changes });
}

export function navigate(route: string, { replace = false } = {}): void {
  if (route === location.hash) return;
  history[replace ? "replaceState" : "pushState"](null, "", route);
  // Unlike the browser's own event this is synchronous, which an input bound to the route needs.
  dispatchEvent(new Event("hashchange"));
}
