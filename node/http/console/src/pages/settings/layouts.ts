// The few things that are laid out by hand. A setting that is not named here still gets its field,
// with a label from its name. help.ts has the hints.
import type { Settings, Value } from "@/features/policy/values";

interface FieldLayout {
  label?: string;
  /** "secret file" has several lines. The entries of "lines" may contain commas and spaces. */
  control?: "next hop" | "rate" | "secret" | "secret file" | "lines" | "users" | "pool";
  /** The default of a list. The form begins with it, because any value replaces all of it. */
  initial?: Value[];
}

interface Layout {
  noun?: string;
  /** The common fields, by heading. The others are under "More settings". */
  groups?: Record<string, string[]>;
  /** The fields that get a column in a table. Default: the first. */
  columns?: string[];
  /** The order of the entries matters. */
  ordered?: boolean;
  warning?: (value: Settings) => string | false;
  fields?: Record<string, FieldLayout>;
}

const CONDITIONS = ["clients", "users", "senders", "recipients"];
const RATE: FieldLayout = { control: "rate" };
const PASSWORD: FieldLayout = {
  control: "secret",
  label: "Password",
};

/** By the name of a message or an enumeration. */
export const LAYOUTS: Record<string, Layout> = {
  Policy: {
    fields: {
      destinations: { label: "Destination limits" },
      next_hops: { label: "Next hop limits" },
      limits: { label: "Default limits" },
      clients: { label: "Restricted clients" },
      notices: { label: "Reports" },
      replays: { label: "Duplicate detection" },
      pools: { label: "IP pools" },
      suppressions: { label: "Discarded recipients" },
      page_login: { label: "Dashboard login" },
      trusted_networks: { initial: ["127.0.0.0/8", "::1"] },
    },
  },
  Route: {
    groups: { "": ["destination", "next_hop", "tls", "login", "fallback"] },
    columns: ["destination", "next_hop"],
    fields: {
      next_hop: { control: "next hop" },
      port: { label: "Port of the MX hosts" },
      login: { label: "SMTP AUTH" },
      client_certificate: { control: "secret file" },
    },
  },
  Fallback: { groups: { "": ["next_hop", "tls", "login"] } },
  Login: {
    groups: { "": ["user", "password_secret"] },
    fields: {
      password_secret: PASSWORD,
      user_secret: {
        control: "secret",
        label: "Secret user name",
      },
    },
  },
  OAuth: {
    fields: {
      client_secret: { control: "secret" },
      refresh_token: { control: "secret" },
      service_account: { control: "secret file" },
    },
  },
  PageLogin: {
    fields: { password_secret: PASSWORD },
  },
  Directory: {
    groups: {
      "": ["name", "urls", "bind_dn", "password_secret", "base", "authority_file"],
      "What is copied": ["recipients", "aliases", "users"],
    },
    fields: {
      urls: { label: "Servers" },
      bind_dn: { label: "Bind DN" },
      password_secret: PASSWORD,
    },
  },
  Forwarding: { fields: { secret: { control: "secret" } } },
  Blocklist: {
    fields: { zone_secret: { control: "secret" } },
  },
  TlsPolicy: {
    fields: {
      TLS_NONE: { label: "Never" },
      TLS_MAY: { label: "If offered" },
      TLS_ENCRYPT: { label: "Required" },
      TLS_VERIFY: { label: "Required and verified" },
    },
  },
  InDoubtPolicy: {
    fields: {
      IN_DOUBT_RETRY: { label: "Retry" },
      IN_DOUBT_HOLD: { label: "Hold" },
      IN_DOUBT_BOUNCE: { label: "Bounce" },
    },
  },
  BareNewlines: {
    fields: {
      BARE_NEWLINES_NORMALIZE: { label: "Repair" },
      BARE_NEWLINES_REFUSE: { label: "Refuse" },
    },
  },
  MilterFailureAction: { fields: { TEMPFAIL: { label: "Defer" } } },
  DsnPolicy: {
    fields: { AUTHENTICATED: { label: "Not forged senders" }, ALWAYS: { label: "All senders" } },
  },
  MailRule: {
    noun: "rule",
    ordered: true,
    warning: (rule) =>
      !CONDITIONS.some((name) => rule[name]?.length) &&
      "This rule has no condition, so it applies to all mail of your clients.",
    groups: {
      "": ["name"],
      "Conditions: all must match, and an empty one matches everything": CONDITIONS,
      Actions: ["rewrite_sender", "reject", "redirect_to", "copy_to"],
    },
    fields: {
      users: { control: "users" },
      text: { label: "Reply text" },
      add_headers: { control: "lines" },
    },
  },
  DestinationRule: {
    noun: "destination limit",
    groups: { "": ["destination", "message_rate", "connections_max"] },
    fields: { message_rate: RATE },
  },
  NextHopRule: {
    noun: "next hop limit",
    groups: { "": ["host", "message_rate", "connections_max"] },
    fields: { message_rate: RATE, address_message_rate: RATE },
  },
  Limits: {
    groups: {
      "": [
        "message_bytes_max",
        "recipients_max",
        "message_rate",
        "connections_per_destination_max",
      ],
    },
    fields: { message_rate: RATE },
  },
  Client: { fields: { limit: { ...RATE, label: "Rate limit" } } },
  Stream: {
    groups: {
      "": [
        "name",
        "kind",
        "message_rate",
        "default_for",
        "pool",
        "return_domain",
        "unsubscribe_url",
      ],
    },
    fields: {
      message_rate: RATE,
      users: { control: "users" },
      default_for: { control: "users" },
      pool: { label: "IP pool", control: "pool" },
    },
  },
  Pool: { noun: "IP pool", fields: { fallback_pool: { control: "pool" } } },
  Suppression: { noun: "discarded recipient" },
  InboundCheck: { ordered: true },
  Milter: { ordered: true },
  PolicyServer: { ordered: true },
  ReplyRule: { ordered: true },
  Services: {
    fields: {
      listeners: { label: "SMTP" },
      api: { label: "HTTP API" },
      http_address: { label: "Dashboard" },
      ready_address: { label: "Health checks" },
      acme_addresses: { label: "ACME" },
    },
  },
};

/** The policy's fields on each tab. The tab General has all others. */
export const TAB_FIELDS: Record<string, string[]> = {
  routes: ["routes", "outbound"],
  rules: ["rules"],
  limits: ["destinations", "next_hops", "limits", "retry"],
  networks: ["trusted_networks", "clients"],
  receiving: [
    "inbound_checks",
    "blocklists",
    "blocklist_exceptions",
    "policy_servers",
    "milters",
    "domain_profiles",
    "directories",
    "forwarding",
    "own_hosts",
  ],
  streams: ["streams", "pools", "shaping"],
};
