// smtp/protocol/reply_meaning.h
// ClassifyReply decides what a remote server's 4yz or 5yz reply means: its cause, whom it concerns,
// and whether that is certain. Retries, pauses, suppression, verification, the outage monitor,
// advice and bounce classes read this result, and match no text themselves.
//
// The policy's rules are tried first, then the built-in table (reply_table.cc). Whichever matches:
//   - A reply before RCPT is never about the recipient.
//   - A 4yz never establishes that an address does not exist.
//   - An address certainly does not exist only if the words are about the recipient.
//   - An unrecognized reply concerns the host before MAIL, and otherwise the message.
// The table ignores addresses that the reply repeats. If the reply quotes another server's reply,
// the status code of that one counts.
//
// Threads: pure functions.
// Limits:  only the first 4 KiB of a reply are matched.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "smtp/protocol/reply.h"

namespace holdfast::smtp {

enum class ReplyCause : uint8_t {
  kUnknown,
  // The recipient.
  kNoSuchRecipient,
  kMailboxDisabled,  // It exists, and may be enabled again.
  kMailboxFull,
  kRecipientBusy,  // It receives too much mail, from anyone.
  // The message.
  kContent,
  kSize,
  kPolicy,      // A rule that the reply does not name.
  kReputation,  // The reply does not say whose.
  // The sender.
  kSender,        // Its address.
  kSenderDomain,  // DKIM, DMARC or the domain's reputation.
  kSpf,           // Another of our IP addresses may pass.
  // This relay.
  kRelaying,       // The host takes no mail for the recipient's domain from us.
  kClientAddress,  // Block lists, reverse DNS.
  kUnencrypted,    // A final refusal of all mail that arrives without TLS.
  kSession,        // STARTTLS or SMTP AUTH must come first.
  kAccount,        // Our account at a smarthost is not set up for this mail.
  kRate,           // We exceeded a rate limit, connection limit or sending quota.
  kGreylisting,
  // The remote server.
  kServer,
};

// Which other mail would get the same reply.
enum class ReplyScope : uint8_t {
  kMessage,
  kMailbox,
  kSender,
  kDomain,  // The recipient's.
  kHost,    // Or the whole provider.
  kSourceAddress,
};

// Which command the reply answers. kConnect includes the greeting, EHLO and STARTTLS.
enum class ReplyStage : uint8_t { kUnknown, kConnect, kAuth, kMail, kRcpt, kData, kContent };

// The names in the policy and in `holdfast explain --reply`, such as "unknown_recipient".
std::string_view ToString(ReplyCause cause);
std::string_view ToString(ReplyScope scope);
std::optional<ReplyCause> ParseReplyCause(std::string_view name);
std::string ReplyCauseNames();  // All of them, separated by commas.

struct ReplyFacts {
  int code = 0;  // 0: not known; the class of the enhanced code stands in.
  EnhancedCode enhanced = {};
  // Without the reply code. Lines are separated by " / ", and may begin with enhanced codes.
  std::string_view text = {};
  ReplyStage stage = ReplyStage::kUnknown;
  // Who replied: a name, an address, or as it is recorded, "mx.example.net [192.0.2.1]:25".
  std::string_view host = {};
  bool configured = false;  // A route or a hosted domain names the host; it was not found by MX.
  bool shared = false;      // One reply answers for several recipients.
};

// The facts of a reply that was recorded in fields, or as one line: "550 5.1.1 No such user". The
// result refers to the arguments.
ReplyFacts RecordedReply(uint32_t code, std::string_view enhanced, std::string_view text,
                         std::string_view host = {});
ReplyFacts RecordedReply(std::string_view line, std::string_view host = {});

// One of the policy's `reply_rules`.
struct ReplyRule {
  std::string next_hop;  // "smtp.example.com", ".example.com", an address, or empty: any host.
  std::string match;     // Lower case; "*" stands for any text.
  absl::Duration wait;   // Zero: as the reply's code and cause say.
  std::optional<ReplyCause> cause = std::nullopt;
};
using ReplyRules = std::span<const ReplyRule>;

// A setting of the route that a reply objects to.
enum class RefusedSetting : uint8_t { kNone, kSigning, kEhloName, kTls, kLogin };

// For operators.
struct ReplyExplanation {
  std::string_view meaning;  // Empty: the reply is our own, and needs no paraphrase.
  std::string_view advice;
  std::string_view source = {};  // Where the provider documents it.
  RefusedSetting setting = RefusedSetting::kNone;
  // The subcommand that helps, and its flag. `advice` names none, because the console shows it too.
  std::string_view verb = {};
  std::string_view flag = {};
};

// A row of the built-in table. An empty condition matches everything, and `|` separates
// alternatives.
struct ReplyRow {
  ReplyCause cause = ReplyCause::kUnknown;
  std::string_view code = {};  // The start of the reply code: "5", "530|535"; "5." if it has none.
  std::string_view status = {};  // The enhanced code without its class: "7.26", "7.5xx" or "7.".
  std::string_view words = {};   // See FindPhrase(). The text begins with "^ ".
  const ReplyExplanation* explanation = nullptr;
  ReplyStage until = ReplyStage::kUnknown;  // If set, the stage must be known and not later.
  std::string_view smarthost = {};          // As ReplyRule::next_hop; only for a configured host.
  int wait_minutes = 0;                     // With `smarthost`.
  bool certain = true;
  std::optional<ReplyScope> scope = std::nullopt;  // If it is not the usual one of the cause.
  // What else a certain result needs (reply_subject.h).
  enum class Needs : uint8_t { kNothing, kRecipientAsSubject, kNoOtherWords };
  Needs needs = Needs::kNothing;
};

// All rows, in the order in which they are tried.
std::span<const ReplyRow> ReplyTable();
// For a reply whose row has no explanation; may be null.
const ReplyExplanation* GeneralExplanation(ReplyCause cause);

struct ReplyMeaning {
  ReplyCause cause = ReplyCause::kUnknown;
  ReplyScope scope = ReplyScope::kMessage;
  bool certain = false;
  absl::Duration wait = {};  // If not zero, mail is deferred this long, even after a 5yz.
  const ReplyExplanation* explanation = nullptr;
  std::optional<size_t> rule = std::nullopt;  // The index of the policy's rule that matched.
  const ReplyRow* row = nullptr;              // Null if none matched, or if the rule set the cause.
  std::string_view phrase = {};               // The alternative of the row's words that matched.
  // A permanent refusal of this one recipient suggests kNoSuchRecipient, but does not state it.
  bool doubtful = false;
  // With a certain kContent: the reply calls the mail spam or malware, and does not merely object
  // to its format or an attachment. A rule of the policy with that cause always does.
  bool calls_spam = false;

  // Nothing less may count against a recipient at once.
  bool IsCertainly(ReplyCause wanted) const { return certain && cause == wanted; }
};

ReplyMeaning ClassifyReply(const ReplyFacts& reply, ReplyRules rules = {});

// The position of the first 4yz or 5yz that `text` quotes, as in "host said: 550 ...", or npos.
size_t FindQuotedReply(std::string_view text);

}  // namespace holdfast::smtp
