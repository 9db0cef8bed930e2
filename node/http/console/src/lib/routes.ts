/** A route is "#/PAGE?PARAMETERS". It is in the fragment, so it stays out of a proxy's log. */
export type Params = Record<string, string | number | bigint | undefined>;

export interface Route {
  page: string;
  params: Record<string, string | undefined>;
}

export function parseRoute(hash: string): Route {
  const [, page = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const params = Object.fromEntries(new URLSearchParams(query));
  return { page, params };
}

/** Empty parameters are left out. */
export function href(page: string, params: Params = {}): string {
  const entries = Object.entries(params).map(([name, value]) => [name, String(value ?? "")]);
  const query = new URLSearchParams(entries.filter(([, value]) => value)).toString();
  return `#/${page}${query && `?${query}`}`;
}

/** The text of the search box for some criteria, such as `to:a@b.example subject:"two words"`. */
export function searchText(criteria: Params): string {
  return Object.entries(criteria)
    .map(([key, value]) => [key, String(value ?? "")] as const)
    .filter(([, value]) => value)
    .map(
      ([key, value]) =>
        `${key}:${/[\s"\\]/.test(value) ? `"${value.replace(/["\\]/g, "\\$&")}"` : value}`,
    )
    .join(" ");
}

/** The views that other pages link to. */
export const to = {
  search: (criteria: Params) => href("messages", { q: searchText(criteria) }),
  message: (id: string) => href("messages", { q: id, id }),
  queue: (filter?: Params) => href("queue", filter),
  destination: (name: string) => href("destinations", { name }),
  mailing: (id: string) => href("mailings", { id }),
  suppressions: (q: string) => href("suppressions", { q }),
  sender: (name: string) => href("senders", { name }),
  sendingDomain: (name: string) => href("sending-domains", { name }),
  hostedDomain: (domain: string) => href("hosted", { domain }),
  webhook: (name: string) => href("webhooks", { name }),
  node: (node: number | bigint) => href("cluster", { node }),
  policyVersion: (version: number | bigint) => href("settings", { tab: "history", version }),
  /** Opens the page's primary Action with this label. */
  dialog: (page: string, dialog: string) => href(page, { dialog }),
  /** `page` is a path below docs, and `at` the anchor of a heading. */
  manual: (page: string, at?: string) => href("manual", { page, at }),
  audit: (object?: string) => href("audit", { object }),
};
