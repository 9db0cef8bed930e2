// smtp/server/relay_policy.h
// AdmissionPolicy decides what a session may accept; the session asks it at MAIL and at each RCPT,
// before any content is read, and who a client is when it writes what only our own may. RelayRules
// (relay_rules.h) is the decision from configuration; the relay puts its own state (quorum, disk,
// load) in front of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <vector>
#include "smtp/mime/header_edits.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/esmtp_params.h"
#include "smtp/protocol/reply.h"
#include "smtp/server/envelope.h"

namespace holdfast::smtp {

struct MailCommand {
  Path reverse_path;
  MailParameters parameters;
  std::optional<absl::Time> release_at = {};  // From HOLDFOR or HOLDUNTIL.
  std::optional<Path> replaced_path = {};  // What the client gave, if MailDecision::sender differs.

  const Path& original_path() const { return replaced_path ? *replaced_path : reverse_path; }
};

// See future_release.h.
struct ReleaseOffer {
  absl::Time now;
  absl::Duration hold_max;
};

struct RcptCommand {
  Path recipient;
  RcptParameters parameters;
  size_t accepted = 0;  // Recipients that this transaction already has.
};

// What a client is to us, whatever it asks for.
struct ClientStanding {
  // One of our own: commands that it writes loosely are understood. Strangers get an error, for
  // what can be read in two ways is how others are deceived.
  bool trusted = false;
  // Where its bare names live: <root> is root@ this domain. Empty: they are errors.
  std::string mail_domain;
  // SMTPUTF8 is offered to it.
  bool smtputf8 = true;
};

struct MailDecision {
  // Absent: accepted. Else what the client hears instead of 250, such as 451 4.3.2 with the reason
  // while no majority is connected, or 452 4.3.1 when disk or memory is short.
  std::optional<Reply> refusal;
  // The client may relay anywhere.
  bool trusted = false;
  // Content with a bare CR or LF is refused; else each becomes CRLF.
  bool refuse_bare_newlines = false;
  // Date, From and Message-ID are added where they are missing (smtp/mime/missing_fields.h).
  bool add_missing_fields = false;
  // If that is less than the session's own limit; 0: it isn't.
  uint64_t message_bytes_max = 0;
  // OnHeader() wants to see what comes.
  bool inspect_header = false;
  // By which entry of the policy the client is known, where it did not log in; for the record.
  std::string policy_client;
  // The record may have the message's subject.
  bool keep_subject = false;
  // The names of the relay's rules that change the message, and their changes.
  std::vector<std::string> rules;
  std::optional<Path> sender;
  HeaderEdits header;
  bool hides_client = false;
};

struct RcptDecision {
  std::optional<Reply> refusal;
  // Accepted, but it goes here instead: <Postmaster> and postmaster at names of our own.
  std::optional<Path> redirect;
  // The only reason for `refusal` is that the domain is no relay domain. A check that is
  // responsible for the domain may still accept the recipient (check_question.h).
  bool unknown_domain = false;
  // The names of the relay's rules that apply, the addresses that replace the recipient instead of
  // `redirect`, and those that get a copy.
  std::vector<std::string> rules;
  std::vector<Path> targets;
  std::vector<Path> copies;
};

// Threads:  thread-safe, and quick: no I/O, no lock held for long.
// Lifetime: outlives every session. An answer may change from call to call, as policy does.
class AdmissionPolicy {
 public:
  virtual ~AdmissionPolicy() = default;
  virtual ClientStanding StandingOf(const ClientFacts& client) {
    (void)client;
    return {};
  }
  // Absent: FUTURERELEASE is not offered to this client.
  virtual std::optional<ReleaseOffer> OfferFutureRelease(const ClientFacts& /*client*/) {
    return std::nullopt;
  }
  virtual MailDecision OnMail(const ClientFacts& client, const MailCommand& command) = 0;
  virtual RcptDecision OnRcpt(const ClientFacts& client, const MailCommand& mail,
                              const RcptCommand& command) = 0;
  // `fields`: the header section, with the fields that we added. Absent: accepted. Asked if
  // OnMail() said so, and once more with "" at the end of the content: may the client still send?
  virtual std::optional<Reply> OnHeader(const ClientFacts& client, std::string_view fields) {
    (void)client, (void)fields;
    return std::nullopt;
  }
};

}  // namespace holdfast::smtp
