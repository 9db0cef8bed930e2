// smtp/server/envelope.h
// What a session knows of a client and hands over with a message. Plain values, no behaviour.
// Threads: values; an Envelope that was handed over is shared and never changes again.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <set>
#include <utility>
#include "smtp/protocol/address.h"
#include "smtp/protocol/data_framing.h"
#include "smtp/protocol/esmtp_params.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::smtp {

// What a listening port is for; any mixture. See proto/config.proto, Role.
struct ListenerRoles {
  bool mx = false;
  bool submission = false;
  bool trusted = false;                  // Every client that reaches the port may relay.
  bool ignore_trusted_networks = false;  // A client's address gives it no rights on this port.
};

struct SessionTls {
  bool active = false;
  std::string version;  // "TLSv1.3"
  std::string cipher;   // "TLS_AES_256_GCM_SHA384"
};

// The client as far as this session knows it now.
struct ClientFacts {
  IpAddress address;
  uint16_t port = 0;
  Endpoint listener;  // Our own end of the connection.
  // `address` is a load balancer's, which could not say for whom it connected: whatever that
  // address may do, this client may not.
  bool unnamed = false;
  std::string reverse_name;  // Verified reverse DNS name; empty when nobody looked.
  ListenerRoles roles;
  std::string ehlo_name;  // As sent, Printable(); empty before EHLO or HELO.
  bool esmtp = false;     // The client said EHLO.
  SessionTls tls;
  std::string auth_user;  // Empty: not authenticated.
  // Of the last AUTH command, which succeeded if there is an `auth_user`.
  std::string auth_mechanism;
};

struct EnvelopeRecipient {
  std::string mailbox;  // As received, for DSNs; "Postmaster" where that was all.
  // Where it goes: the received mailbox, unless RcptDecision::redirect said otherwise. The local
  // part is bit-exact, `destination` the routing key of the domain.
  std::string local_part;
  std::string domain;
  std::string destination;
  std::optional<NotifySet> notify;   // Absent stays absent.
  std::optional<std::string> orcpt;  // As received.
  bool is_redirected = false;        // By a rule.
  // The first of CheckQuestion::forwarding_aliases, and whether this target is forwarded.
  std::string alias = {};
  bool is_forwarded = false;
  // The checks at RCPT have seen this address, or an alias that leads to it. Otherwise, as after a
  // redirect or if a filter has added it, it may still be an alias.
  bool is_checked = false;
};

// What the rules of the relay's policy have done to a transaction.
struct RuleEffects {
  std::vector<std::string> names;                           // Empty: nothing.
  std::string original_sender;                              // Empty: it was not rewritten.
  std::set<std::pair<std::string, std::string>> redirects;  // The original and the new address.
  std::vector<Path> copies;  // For archives. They count against no limit of the sender.
};

// A transaction as it stands when content begins.
struct Envelope {
  ClientFacts client;
  bool trusted = false;       // MailDecision::trusted.
  std::string policy_client;  // MailDecision::policy_client.
  std::string protocol;       // The `with` value of Received: "ESMTPS" and so on.
  absl::Time received;        // When the content began.

  std::string reverse_path;      // As received, without brackets; empty is the null sender.
  std::string reverse_path_key;  // Routing key of its domain; empty for the null sender.
  std::optional<DsnReturn> ret;
  std::optional<std::string> envid;
  std::optional<BodyType> body;
  bool smtputf8 = false;
  std::optional<uint64_t> declared_bytes;  // SIZE=, a promise nobody keeps.
  std::vector<EnvelopeRecipient> recipients;
  // Further addresses that lead to a mailbox in `recipients`. They are not stored; one takes that
  // recipient's place if a filter deletes it.
  std::vector<EnvelopeRecipient> duplicates;
  RuleEffects rules;
  std::set<std::string> forwarding_aliases;  // Of all recipients. The Received field marks them.
  // The SPF result for the reverse-path, as in Received-SPF: "pass". Empty: not evaluated.
  std::string sender_spf;
  std::string hold_reason;  // Not empty: a check has quarantined the message before its content.

  // What the sender asked for. A submission by HTTP sets these; see command::Envelope.
  std::string stream;  // Overrides X-Holdfast-Stream.
  std::vector<std::string> tags;
  std::string metadata;
  std::optional<absl::Time> release_at;  // No attempt is made before this time.
  bool by_http = false;
  bool ignores_opt_outs = false;
  bool has_unsubscribe_link = false;
  std::vector<std::string> ignored_options;
};

// What filters decided about a message whose content they may have changed.
struct FilterOutcome {
  std::shared_ptr<const Envelope> envelope;  // With their changes. Never null.
  // Of the submission as the client sent it, by which a duplicate is recognised.
  std::string fingerprint;
  std::string hold_reason;     // Not empty: the message is held.
  std::string discard_reason;  // Not empty: it is recorded, and delivered to nobody.
};

// What was learnt while the content passed by.
struct FinalFacts {
  uint64_t bytes = 0;               // Given to Submission::Write() in all.
  uint64_t trace_header_bytes = 0;  // The first of them: our Received field.
  ContentFacts content;             // Of the content as received, without fields of ours.
  bool needs_8bit = false;          // The content has bytes beyond ASCII, whatever BODY= said.
  bool utf8_headers = false;        // Its header section has.
  bool has_date = false;            // The client gave a Date.
  std::string message_id;           // With its angle brackets, Printable(); empty if there is none.
  // The client gave no Message-ID, and that one is ours: a repeat will get another.
  bool message_id_is_ours = false;
  int received_fields = 0;
  std::string from_address;  // The first one in From, Printable().
  std::string subject;       // Printable(); only if MailDecision::keep_subject.
  std::string verdict;       // What the filters said of the content; empty: none was asked.
  std::optional<FilterOutcome> filtered;  // Set by a check, never by the session.
  std::string srs_sender;                 // Likewise, if a recipient is forwarded.
  bool keeps_sender = false;              // Likewise: `srs_sender` only selects the route.
  std::vector<std::string> header_rules;  // The rules that matched an address in the header.
};

}  // namespace holdfast::smtp
