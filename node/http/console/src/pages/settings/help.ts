// What the forms say about each setting. The comments in proto/config.proto are written for the
// policy's text, with its names and syntax, so no form shows them. settings.test.ts has the rules.

/** A text, or a text and what applies without a value, if the schema states no plain default. */
export type Help = string | [text: string, unset: string];

const NAME = "Letters, digits, hyphens, underscores and dots.";
const ADDRESS_ATTRIBUTES: Help = [
  "The attributes with an entry's own addresses.",
  "`mail`, `proxyAddresses` and similar ones",
];
const SEARCH_BASE: Help = ["Searches only below this entry.", "That of the directory"];
const LOGGED_NAME = `Appears in logs and replies. ${NAME}`;
const DESTINATION =
  "A domain such as example.com, its subdomains as .example.com, or * for the rest.";
const ADDRESS_OR_DOMAIN = "An address, or `@example.com` for everybody at that domain.";
const ADDRESS_PATTERNS = "Such as `anna@example.com`, `example.com`, `.example.com` or `anna@`.";
const SENDER_PATTERNS = `${ADDRESS_PATTERNS} Bounces come from \`<>\`.`;
const PASSWORD = "Stored encrypted, and never shown again.";
const ALL_NODES = "For all nodes together.";
const REPLY_TEXT = "What the refused sender reads, in up to 200 ASCII characters.";
const RETRY_UNKNOWN = "Asks senders to try again later, so a late list loses no mail.";
const INHERITED = "As under Default limits";

/** By the name of a message or an enumeration, and then by that of its member. */
export const HELP: Record<string, Record<string, Help>> = {
  Policy: {
    mail_name: ["The domain that bounces come from.", "The node's host name"],
    postmaster_address: ["Gets mail to the postmaster, and the cluster's reports.", "None"],
    trusted_networks:
      "Machines here need no password to relay. Enter networks such as 192.0.2.0/24, or single addresses.",
    relay_domains: "Anybody may send mail to these domains.",
    routes:
      "The most specific route applies. Without one, mail goes to the MX hosts of its domain.",
    destinations: "Send faster or slower to certain domains, or retry them on another schedule.",
    limits: "They apply wherever no other limit is set.",
    retry: "When deferred mail is tried again, and when it bounces.",
    outbound: "How the nodes connect to other mail servers.",
    in_doubt: "What to do when a node fails in mid-delivery, so that the outcome is unknown.",
    suppressions:
      "Mail to these addresses or domains is recorded, but never delivered. Bounces, complaints and unsubscribes are on the page Suppressions instead.",
    replays: "Recognizes a message that a client sends again after a broken connection.",
    own_hosts:
      "Further MX names or NAT addresses that lead to this cluster. Listing them prevents mail loops.",
    inbound: "How the nodes treat clients that send mail to them.",
    next_hops: "Limit what one provider or server gets, whatever the recipients' domains.",
    notices: "The mail that the cluster itself writes to the postmaster.",
    clients: "Machines that may relay without a password, but only from certain addresses.",
    forwarding: "Lets aliases pass incoming mail to outside addresses without failing SPF.",
    directories: "Copy recipients, aliases and users from Active Directory or another LDAP server.",
    reply_rules: "Tell the cluster what an unusual reply means. The first matching rule applies.",
    keep_subjects: "Shows subjects under Messages and in the log.",
    root_to_postmaster: "Forwards mail for root and similar system accounts to the postmaster.",
    page_login: "Lets people on other machines view the dashboard with a shared password.",
    console_requires_totp: "Everybody who logs in with a password must use an authenticator app.",
    tls_exceptions: "Deliver to a domain for a while although it fails DANE or MTA-STS.",
    recipient_delimiter: ["With `+`, an entry for alice covers alice+shop too.", "None"],
    milters: "Spam and virus filters, such as rspamd. Each message passes them in this order.",
    policy_servers:
      "Servers such as postgrey or postfwd, which judge each recipient. They are asked in this order.",
    blocklists: "Refuse mail from servers that these DNS blocklists name.",
    blocklist_exceptions:
      "Networks, recipients or whole domains (`@example.com`) that skip the blocklists.",
    inbound_checks: "Allow or refuse mail from the Internet. The checks run from top to bottom.",
    domain_profiles:
      "Each hosted domain takes its settings from a profile. Two are built in: default, and backup, which asks the primary about unknown addresses.",
    streams:
      "Keep receipts apart from newsletters, each with its own limits. A stream named bulk is built in.",
    pools: "Groups of IP addresses that streams send from.",
    shaping: "How streams slow down when a receiver throttles or blocks them.",
    dead_letters: "How long undelivered mail can be recovered, and who hears of it.",
    rebuild: "A node that has lost its data copies it from the others.",
    rules:
      "Reject, rewrite, redirect or archive what your own clients send. Every rule that matches is used, from the top.",
  },
  RelayDomain: {
    domain: "example.com, or .example.com for its subdomains.",
    recipients: ["The mailboxes that exist, without the domain.", "Any address"],
    defer_unknown_recipients: RETRY_UNKNOWN,
  },
  Route: {
    destination: `${DESTINATION} Also one address.`,
    next_hop: ["Where this mail is handed over.", "MX hosts"],
    tls: ["Encryption on this route.", "Verified with SMTP AUTH, otherwise as under Outbound"],
    port: ["Only if the next hop has no port.", "As under Outbound"],
    sender: [`Only mail from this sender takes the route. ${ADDRESS_OR_DOMAIN}`, "All senders"],
    login: "The next hop requires a user name and a password.",
    ehlo_name: ["How the nodes introduce themselves.", "The node's host name"],
    implicit_tls: ["Encrypts from the first byte, without STARTTLS.", "Only on port 465"],
    client_certificate: "A certificate and its key, in PEM.",
    keep_provider_fields: "Leaves headers such as X-SMTPAPI for the next hop to act on.",
    dkim_signatures_max: [
      "For providers that refuse mail with several signatures. With 0, nothing is signed.",
      "1 for Amazon SES, otherwise no limit",
    ],
    fallback: "A second next hop takes over when the first fails or is over its quota.",
  },
  TlsPolicy: {
    TLS_NONE: "Mail travels unencrypted.",
    TLS_MAY: "Encrypts where possible, and accepts any certificate.",
    TLS_ENCRYPT: "Never sends unencrypted, but accepts any certificate.",
    TLS_VERIFY: "Sends only to a server with a valid certificate for its name.",
  },
  Login: {
    user: "Visible to all administrators.",
    user_secret: "Instead of User, if that is an API token.",
    password_secret: PASSWORD,
    oauth: "Log in with a token, as Microsoft 365 and Google require.",
  },
  OAuth: {
    provider: ["Fills in the token URL and the scope.", "None"],
    tenant: "For Microsoft: your organization's domain or ID.",
    client_id: "From the application that you registered with the provider.",
    client_secret: "From the same application.",
    refresh_token: "For sending as one mailbox. It is renewed automatically.",
    service_account: "For Google: the JSON key file, in place of a client ID.",
    token_url: "For other providers: where tokens are issued.",
    scope: "For other providers: the permission to ask for.",
  },
  OAuthProvider: { MICROSOFT: "Also enter the tenant.", GOOGLE: "Gmail or Google Workspace." },
  DestinationRule: {
    destination: DESTINATION,
    connections_max: [ALL_NODES, INHERITED],
    recipients_per_transaction_max: ["Longer recipient lists are split.", INHERITED],
    messages_per_connection_max: ["After that, a new connection is opened.", INHERITED],
    message_rate: [ALL_NODES, INHERITED],
    retry: "Use another retry schedule. Its empty fields keep the general values.",
  },
  Retry: {
    waits: "The pause after each failed attempt, such as `5m`. The last one repeats.",
    jitter_percent: "Lengthens each pause at random, to spread the attempts.",
    expiry: "Mail bounces when it has waited this long.",
    null_sender_expiry: ["How long bounces themselves may wait.", "As other mail"],
    delay_notice_after: "Senders who asked for it are then told of the delay.",
    delay_notice_always: "Also tells senders who did not ask.",
  },
  Limits: {
    message_bytes_max: "Larger messages are refused.",
    recipients_max: "For one incoming message. Clients send the rest separately.",
    connections_per_destination_max: ALL_NODES,
    recipients_per_transaction_max: "Longer recipient lists are split for delivery.",
    messages_per_connection_max: "After that, a new connection is opened.",
    message_rate: ["For each destination, on all nodes together.", "No limit"],
    notice_content_bytes_max: "Above this size, a bounce quotes only the header.",
    connections_per_next_hop_max: [ALL_NODES, "As for a destination"],
    future_release_max: ["Lets clients schedule mail this far ahead, up to `30d`.", "Off"],
  },
  Outbound: {
    port: "For routes that name no port.",
    tls: "For routes that set no encryption.",
    addresses_per_attempt_max: "How many of a domain's servers are tried before mail is deferred.",
    pause_when_refused: "Keeps mail queued, instead of bouncing it, when a receiver blocks you.",
    public_addresses: ["Behind NAT: what receivers see. DNS checks use them.", "The nodes' own"],
    also_sign_as: ["Adds this domain's DKIM signature to all your mail.", "None"],
  },
  InDoubt: {
    wait: "The time that the failed node has to come back.",
    // biome-ignore lint/suspicious/noThenProperty: the field has this name.
    then: "If it does not come back.",
  },
  InDoubtPolicy: {
    IN_DOUBT_RETRY: "Nothing is lost, but a recipient may get a second copy.",
    IN_DOUBT_HOLD: "The mail stays in the queue until you decide.",
    IN_DOUBT_BOUNCE: "The sender gets a bounce, although the mail may have arrived.",
  },
  Suppression: { address: ADDRESS_OR_DOMAIN, reason: "Shown in the history of discarded mail." },
  Replays: {
    remember_for: "Later copies count as new mail. Enter `0s` to switch it off.",
    messages_max: "How many messages each queue group remembers.",
  },
  Inbound: {
    bare_newlines: ["For messages with malformed line endings.", "Repair"],
    unknown_recipients_percent_max: [
      "Pauses a user who writes to too many nonexistent addresses, as spammers do.",
      "No limit",
    ],
    smtputf8: "Accepts addresses with characters outside ASCII.",
    defer_unknown_domains: "Asks senders to retry mail for a domain that you have not added yet.",
  },
  BareNewlines: {
    BARE_NEWLINES_NORMALIZE: "The line endings are corrected.",
    BARE_NEWLINES_REFUSE: "Only the mail of your own clients is corrected.",
  },
  NextHopRule: {
    host: "A server's name or IP address, or .provider.example for all servers there.",
    connections_max: [ALL_NODES, INHERITED],
    messages_per_connection_max: ["After that, a new connection is opened.", INHERITED],
    message_rate: ALL_NODES,
    address_message_rate: ["For each IP address that a stream sends from.", "No limit"],
  },
  Notices: {
    report_lost: "Reports each bounce that could not be delivered. Most are caused by spam.",
    report_sender: [
      "The address that reports come from.",
      "The postmaster address through a provider, otherwise `<>`",
    ],
  },
  Client: {
    name: LOGGED_NAME,
    networks: "Where it connects from: 192.0.2.0/24, or one address.",
    senders: `What it may send as. ${ADDRESS_OR_DOMAIN}`,
    limit: "Counts recipients.",
    message_bytes_max: ["Can only lower the general limit.", INHERITED],
    connections_max: [ALL_NODES, "No limit"],
  },
  ReplyRule: {
    next_hop: ["A server, or .example.com for all servers there.", "Any server"],
    match: "Text to look for in the reply. Use `*` as a wildcard.",
    wait: "Defers matching mail for this long, such as `1h`.",
    cause: "How to classify the reply, such as `mailbox_full` or `unknown_recipient`.",
  },
  PageLogin: {
    user: ["The name to log in with. It cannot contain a colon.", "None"],
    password_secret: [PASSWORD, "None"],
  },
  TlsException: {
    destination: "The recipients' domain.",
    until: "A date within the next year, written as YYYY-MM-DD.",
  },
  Milter: {
    name: "Appears in the history of each filtered message.",
    address: "As seen from each node: `127.0.0.1:11332`, or `unix:` and the path of a socket.",
    for: "The mail that goes through this filter.",
    when_down: "For when the filter does not answer.",
    connect_timeout: "How long to wait for a connection.",
    command_timeout: "How long it may take to judge a sender or recipient.",
    content_timeout: "How long it may take to scan a message.",
  },
  PolicyServer: {
    name: LOGGED_NAME,
    address: "As seen from each node: `192.0.2.5:10023`, or `unix:` and the path of a socket.",
    for: "The mail that this server is asked about.",
    when_down: "For when the server does not answer.",
    timeout: "How long it may take to judge a recipient. Up to `2m`.",
    group: ["Limits this server's OK to the later servers of the same group.", "All later servers"],
    context: ["Sent as `policy_context`, for servers whose rules depend on it.", "Empty"],
  },
  MilterClients: {
    ALL_CLIENTS: "Incoming and outgoing mail.",
    UNTRUSTED: "Only mail from the Internet.",
    TRUSTED_CLIENTS: "Only mail from your users and trusted networks.",
  },
  MilterFailureAction: {
    TEMPFAIL: "Senders are asked to try again later.",
    ACCEPT: "Mail passes unfiltered.",
    QUARANTINE: "Mail waits until you release it.",
  },
  Blocklist: {
    name: LOGGED_NAME,
    zone: "As the list's operator publishes it, such as `bl.example.net`.",
    zone_secret: "Instead of Zone, for paid lists whose zone includes your key.",
    codes: "Which answers count as a listing, such as `127.0.0.2-11`.",
    timeout: "A slower list is skipped. Up to `20s`.",
  },
  InboundCheck: {
    name: LOGGED_NAME,
    clients: "Networks such as 192.0.2.0/24, or host names such as .example.com.",
    helo_names: "The names that servers greet with, such as .example.com.",
    senders: SENDER_PATTERNS,
    recipients: ADDRESS_PATTERNS,
    require: "The action applies to servers that fail this test.",
    action: "What happens to matching mail.",
    record_only: "Try the check out: matches are only logged.",
    text: REPLY_TEXT,
    group: "Limits Allow to the checks that have the same group.",
    skip_blocklists: "Allowed mail also bypasses the blocklists.",
    skip_verification: "Allowed mail is taken even if the mailbox is not known to exist.",
    skip_policy_servers: ["Allowed mail bypasses the policy servers with these names.", "None"],
  },
  InboundRequirement: {
    VALID_HELO: "The server greets with a well-formed name.",
    FQDN_HELO: "The server greets with a full domain name.",
    RESOLVABLE_HELO: "The server greets with a name that exists in DNS.",
    FQDN_SENDER: "The sender's address has a full domain name.",
    RESOLVABLE_SENDER: "The sender's domain can receive mail.",
    REVERSE_DNS: "The server's IP address has a name in DNS.",
    CONFIRMED_REVERSE_DNS: "The server's IP address has a name that leads back to it.",
  },
  InboundAction: {
    REJECT: "The mail is refused for good.",
    DEFER: "The sender is asked to try again later.",
    ALLOW: "The checks below do not apply. The recipient must still be valid.",
  },
  DomainProfile: {
    name: NAME,
    verify: ["How the nodes know which mailboxes exist.", "The list, or without one the primary"],
    unverified_per_hour_max: "New addresses that a domain accepts while its primary is down.",
    verify_refresh: "How often the primary is asked again about a known address.",
    verify_catch_all_interval: "How often to test whether the primary accepts any address.",
    verify_sender: ["The sender that the primary sees in these tests.", "The postmaster address"],
    dsn: "Who is told when mail cannot be delivered.",
    expiry: "How long mail waits for the primary.",
    queue_bytes_max: "For each domain. Beyond it, senders are asked to try later.",
    keep_delivered: ["Keeps copies to redeliver after a loss, such as for `7d`.", "No copies"],
    tls: ["Encryption on the way to the primary.", "As under Outbound"],
    down_after: "The contact is alerted when mail has been stuck this long.",
    probe_interval: "How often to check whether the primary is back.",
    ramp_interval: "After an outage, the number of connections doubles this often.",
    return_guard: "After an outage, refusals are double-checked for this long.",
    expiry_warning: "How early the contact hears that waiting mail will bounce.",
    message_bytes_max: ["Enter 0 for no limit.", "What the primary accepts"],
    smtputf8: ["Accepts addresses with characters outside ASCII.", "If the primary does"],
    recipient_delimiter: ["The primary's sign for plus addressing.", "As under General"],
    verify_any_5xx:
      "Takes nearly any refusal by the primary to mean that there is no such mailbox.",
    include_subdomains: "Also accepts mail for subdomains, by asking the primary.",
    defer_unknown_recipients: RETRY_UNKNOWN,
    own_postmaster:
      "The domain keeps its postmaster's mail, also if bounces come from that domain.",
    forward: "Aliases may lead to mailboxes at other providers. Set up Forwarding first.",
  },
  Directory: {
    name: LOGGED_NAME,
    urls: "Such as `ldaps://dc1.example.com`. The first server that works is read.",
    bind_dn: ["The account that reads the entries.", "Anonymous"],
    password_secret: ["The password of that account.", "None"],
    base: "Where searches begin, such as `dc=example,dc=com`.",
    authority_file: [
      "A file on each node that verifies the servers' certificates.",
      "The system's authorities",
    ],
    interval: "How soon a change in the directory arrives here.",
    recipients: "The mailboxes of hosted domains. They replace the lists of those domains.",
    aliases: "Addresses whose mail goes to other addresses.",
    users: "People who may send mail with their directory password.",
  },
  DirectoryRecipients: {
    filter: "Selects the entries, such as `(mail=*)`.",
    domains: "The hosted domains that get their list from here.",
    attributes: ADDRESS_ATTRIBUTES,
    base: SEARCH_BASE,
  },
  DirectoryAliases: {
    filter: "Selects the entries, such as `(objectClass=nisMailAlias)`.",
    domains: "The hosted domains that get their aliases from here.",
    attributes: ADDRESS_ATTRIBUTES,
    base: SEARCH_BASE,
    target_attribute: "The attribute that says where the mail goes.",
  },
  DirectoryUsers: {
    filter: "Selects the entries. Leave out disabled accounts.",
    name_attribute: "What people enter as their name. In Active Directory: `sAMAccountName`.",
    attributes: ADDRESS_ATTRIBUTES,
    base: SEARCH_BASE,
  },
  Forwarding: {
    domain: [
      "Forwarded mail leaves with a sender there. Publish MX and SPF records for it.",
      "No forwarding",
    ],
    secret: ["Protects those sender addresses against forgery. Use a long random text.", "None"],
    imported_secrets: "After a move from PostSRSd, its secrets keep earlier addresses valid.",
    own_domains: "If set, your clients' mail from any unknown domain leaves with an SRS sender.",
  },
  RecipientVerification: {
    LIST_ONLY: "Only listed addresses get mail. Without a list, all do.",
    ASK_PRIMARY: "The primary is asked about unlisted addresses, and its answers are remembered.",
  },
  DsnPolicy: {
    AUTHENTICATED: "Forged senders and spam cause no bounces, which protects your reputation.",
    ALWAYS: "Also senders who may be forged.",
  },
  Stream: {
    name: NAME,
    kind: ["Decides the priority of new mail.", "Transactional, unless the name is bulk"],
    users: ["Who may choose this stream.", "Everybody"],
    default_for: "Their mail takes this stream automatically.",
    message_rate: ALL_NODES,
    expiry: ["Mail bounces when it has waited this long.", "As under Retry"],
    queued_recipients_max: ["When the stream is this full, senders must wait.", "No limit"],
    pool: ["The addresses to send from.", "The nodes' own"],
    return_domain: "Bounces come back to this domain. Point its MX records at the cluster.",
    unsubscribe_url:
      "Unsubscribe links begin with it, for example `https://mail.example.com`. It must lead to the HTTP API.",
    unsubscribe_page: "Write your own texts for the page where people unsubscribe.",
    allow_tracking: "Lets mailings count opens and clicks. It needs an unsubscribe URL.",
  },
  StreamKind: {
    TRANSACTIONAL: "For receipts, password resets and other mail that people wait for.",
    BULK: "For newsletters. Other mail goes first.",
  },
  UnsubscribePage: {
    sender: ["Your name, at the top of the page.", "The sender's domain"],
    language: "A code such as `de`, for browsers and screen readers.",
    title: "Also appears on the button.",
    text: "Explains what the button does.",
    done_title: "Confirms the opt-out.",
    done_text: "Appears below the confirmation.",
  },
  Pool: {
    name: NAME,
    addresses: "Configure each on the network interface of one node.",
    fallback_pool: ["Takes over when no address of this pool is available.", "Mail waits"],
  },
  PoolAddress: {
    ip: "IPv4 or IPv6. Pools cannot share it.",
    ehlo_name: "Should equal its reverse DNS name.",
    warm_up: "The address is new, so raise its volume day by day.",
  },
  WarmUp: {
    first_day: "How much each receiver gets on day one.",
    growth_percent: "The increase from one day to the next.",
    last_day: "The daily volume at which the limit is lifted.",
  },
  Shaping: {
    recovery_interval: [
      "Throttling halves the rate. A tenth comes back each time this has passed.",
      "Adapts to the receiver",
    ],
    block_pause: ["How long a blocked address rests.", "Until a trial delivery succeeds"],
  },
  DeadLetters: {
    keep_failed: "For mail that bounced or expired. Up to `365d`.",
    keep_removed: "For mail that you removed from the queue. Up to `365d`.",
    quarantine_expiry: "Unreleased mail then moves to Dead letters. Enter `0s` for never.",
    spam_bytes_max: "The space for undelivered spam. The oldest goes first.",
    digest: "Mails a summary of lost mail to the postmaster and to domain contacts.",
    digest_delay: "Collects failures for this long before a summary. Up to `45m`.",
    digest_interval: "Nobody gets summaries more often than this. Up to `1d`.",
  },
  Rebuild: {
    automatic: "Otherwise you start it on the command line.",
    interval_min: "A node that loses its data again this soon waits for you.",
  },
  MailRule: {
    name: LOGGED_NAME,
    clients: "Networks such as 192.0.2.0/24, or single addresses.",
    users: "Who submitted the mail, by SMTP or HTTP.",
    senders: SENDER_PATTERNS,
    recipients: `${ADDRESS_PATTERNS} For rejecting, redirecting and copying.`,
    reject: "Refuses the mail, even if another rule would pass it.",
    text: REPLY_TEXT,
    rewrite_sender: "A new address, or `@example.com` to replace the domain.",
    envelope_only: "Rewrites where bounces go, and leaves the visible sender.",
    redirect_to: "They get the mail instead of its recipients.",
    copy_to: "They get a blind copy, for example for an archive.",
    remove_headers: "Such as `X-Mailer` or `X-Internal-*`.",
    add_headers: "Such as `X-Environment: staging`.",
    hide_client: "Recipients cannot see which machine submitted the mail.",
    rewrite_in:
      "Rewrites matching addresses only there: `envelope_sender`, `header_sender`, `header_recipient`, or a header's name.",
    add_reply_to: "With “Rewrite in”, replies still reach the original sender.",
  },
};
