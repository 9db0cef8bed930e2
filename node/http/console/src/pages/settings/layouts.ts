// The few things that are laid out by hand. A setting that is not named here still gets its field,
// with a label from its name and a hint from its comment in proto/config.proto.
import type { Settings, Value } from "@/features/policy/values";

interface FieldLayout {
  label?: string;
  hint?: string;
  /** "secret file" has several lines. The entries of "lines" may contain commas and spaces. */
  control?: "next hop" | "rate" | "secret" | "secret file" | "lines" | "users" | "pool";
  /** The default of a list. The form begins with it, because any value replaces all of it. */
  initial?: Value[];
  /** What applies without a value, if the comment has no short "Default". */
  unset?: string;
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
const RATE: FieldLayout = { control: "rate", hint: "For all nodes together." };
const PASSWORD: FieldLayout = {
  control: "secret",
  label: "Password",
  hint: "Stored encrypted, and never shown again.",
};
const DESTINATION = "example.com, .example.com for its subdomains, or * for all other domains.";

/** By the name of a message or an enumeration. */
export const LAYOUTS: Record<string, Layout> = {
  Policy: {
    fields: {
      routes: {
        hint: "The most specific route applies. Without one, mail goes to the MX hosts of its domain.",
      },
      rules: {
        hint: "They reject, rewrite, redirect or archive the mail of your own clients. All matching rules apply, in this order.",
      },
      destinations: { label: "Destination limits" },
      next_hops: { label: "Next hop limits" },
      limits: { label: "Default limits" },
      clients: { label: "Restricted clients" },
      notices: { label: "Reports" },
      replays: { label: "Duplicate detection" },
      pools: { label: "IP pools" },
      suppressions: {
        label: "Discarded recipients",
        hint: "Mail to these addresses or domains is recorded, but never delivered. Bounces, complaints and unsubscribes are on the page Suppressions instead.",
      },
      page_login: { label: "Dashboard login" },
      postmaster_address: { unset: "None" },
      trusted_networks: {
        hint: "Clients in these networks may relay without a password: 192.0.2.0/24, 2001:db8::/32 or one address. Default: loopback only.",
        initial: ["127.0.0.0/8", "::1"],
      },
    },
  },
  Route: {
    groups: { "": ["destination", "next_hop", "tls", "login", "fallback"] },
    columns: ["destination", "next_hop"],
    fields: {
      destination: { hint: `${DESTINATION} Also one address.` },
      next_hop: { control: "next hop", unset: "MX hosts" },
      port: {
        label: "Port of the MX hosts",
        hint: "Only if the next hop has no port. Default: as under Outbound.",
      },
      tls: { hint: "Default: verified with SMTP AUTH, otherwise as under Outbound." },
      login: { label: "SMTP AUTH", hint: "The next hop requires a user name and a password." },
      client_certificate: { control: "secret file", hint: "A certificate and its key, in PEM." },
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
        hint: "Instead of User, if that is an API token.",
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
    fields: { user: { unset: "None" }, password_secret: { ...PASSWORD, unset: "None" } },
  },
  Blocklist: {
    fields: { zone_secret: { control: "secret", hint: "For a zone that contains an access key." } },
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
      users: { control: "users", hint: "Of SMTP AUTH or the HTTP API." },
      text: { label: "Reply text" },
      add_headers: { control: "lines" },
    },
  },
  DestinationRule: {
    noun: "destination limit",
    groups: { "": ["destination", "message_rate", "connections_max"] },
    fields: {
      destination: { hint: DESTINATION },
      message_rate: RATE,
      connections_max: { hint: "For all nodes together. Empty fields have the default limits." },
    },
  },
  NextHopRule: {
    noun: "next hop limit",
    groups: { "": ["host", "message_rate", "connections_max"] },
    fields: { message_rate: RATE, address_message_rate: { control: "rate" } },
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
    fields: { message_rate: { ...RATE, hint: "For each destination, on all nodes together." } },
  },
  Client: { fields: { limit: { ...RATE, label: "Rate limit", hint: "Counts recipients." } } },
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
  Inbound: { fields: { unknown_recipients_percent_max: { unset: "No limit" } } },
  Suppression: { noun: "discarded recipient" },
  Shaping: { fields: { block_pause: { unset: "Until a trial delivery succeeds" } } },
  Notices: {
    fields: {
      report_sender: { unset: "The postmaster address through a provider, otherwise `<>`" },
    },
  },
  InboundCheck: { ordered: true },
  Milter: { ordered: true },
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
    "milters",
    "domain_profiles",
    "own_hosts",
  ],
  streams: ["streams", "pools", "shaping"],
};
