// queue/dsn/report.h
// The text of a delivery status notification (RFC 3464, multipart/report of RFC 6522). Facts in,
// message bytes out, CRLF throughout, no line over 998 octets, nothing in a header that a remote or
// a client could have written into a new line. A notice to an international address takes the
// international forms (RFC 6533) and needs SMTPUTF8. Every other one is ASCII, whatever it speaks
// of and returns, for its way back may lead over a host without 8BITMIME, and nobody tells of a
// notice that is lost.
// Threads: any; pure.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::queue {

enum class NoticeKind {
  kFailed,     // Action: failed
  kDelayed,    // Action: delayed
  kDelivered,  // Action: delivered; the sender asked for it (NOTIFY=SUCCESS)
  kRelayed,    // Action: relayed: handed to a host that does not speak DSN
};

// Whose verdict a failure is, or what is known of it.
enum class Verdict {
  kAnswered,  // The remote's answer; with code 0 what this relay found out in its place.
  kExpired,   // Time ran out; `text` says what was last in the way.
  kOperator,  // A postmaster of this relay ended it; `text` is the reason that was given.
  kInDoubt,   // It may have arrived: the attempt's outcome is lost, and policy permits no other.
};

// What a remote's 4yz or 5yz reply is about. The caller looks it up in the reply table
// (smtp/protocol/reply_meaning.h), which also decides about retries and bounce classes.
enum class ReplyTopic {
  kUnknown,
  kNoSuchRecipient,
  kMailboxFull,
  kRecipientBusy,
  kPolicy,
  kReputation,
  kSenderDomain,
  kSpf,
  kRelayAddress,  // The IP address of this relay.
  kUnencrypted,
  kRelayAccount,  // This relay's authentication or account at the next hop.
  kRate,
  kGreylisting,
  kServer,
};

// Stands for the domain of an alias's target.
inline constexpr std::string_view kHiddenDomain = "[hidden]";

struct ReportRecipient {
  std::string address;   // As in RCPT TO.
  std::string orcpt;     // As received (xtext), or empty.
  uint32_t code = 0;     // The remote's; 0: `text` is ours.
  std::string enhanced;  // "5.1.1"; wrong or empty ones become x.0.0.
  std::string text;
  // "mx1.example.net [192.0.2.1]:25", "[192.0.2.1]:25", or empty.
  std::string remote;
  absl::Time last_attempt = absl::InfinitePast();  // InfinitePast: none was made.
  absl::Time retry_until = absl::InfinitePast();   // Of a delay.
  Verdict verdict = Verdict::kAnswered;
  ReplyTopic topic = ReplyTopic::kUnknown;  // Ignored if `code` is 0.
  bool is_alias = false;  // The result is that of a target of `address`, which is not named.
};

struct ReportFacts {
  NoticeKind kind = NoticeKind::kFailed;
  std::string reporting_mta;  // Our host name, or address literal.
  std::string mail_name;      // MAILER-DAEMON@mail_name.
  std::string queue_id;       // Of the original.
  std::string notice_id;  // Queue id of the notice itself: Message-ID and boundary come from it.
  absl::Time now;
  std::string to;  // Original sender, or the postmaster.
  // The notice goes to a postmaster because the original could not be returned (RFC 5321 6.1).
  bool for_postmaster = false;
  std::string envid;          // As received (xtext), or empty.
  absl::Time arrival;         // InfinitePast: not known.
  bool utf8_headers = false;  // Of the original.
  std::vector<ReportRecipient> recipients;
  // The original: all of it, or its header section only. One that is not ASCII, or has lines that
  // are too long, returns its header section only; who wants more of it back converts it before.
  std::string_view content;
  bool content_is_full = false;
};

struct Report {
  std::string bytes;
  size_t header_bytes = 0;  // Up to and including the empty line.
  std::string message_id;   // With angle brackets.
  bool has_8bit = false;    // Needs 8BITMIME.
  bool needs_smtputf8 = false;
};

Report BuildReport(const ReportFacts& facts);

// What of the original a notice returns: RET (RFC 3461 4.3), cut to headers when the message is
// larger than `content_bytes_max`. Success and delay notices return headers only, as do notices to
// a postmaster.
bool ReturnsFullContent(bool ret_headers, NoticeKind kind, uint64_t content_bytes,
                        uint64_t content_bytes_max);

inline constexpr uint64_t kReturnedContentBytesMax = 64 * 1024;

// Decodes xtext (RFC 3461 4): false when it is not xtext or decodes to anything unprintable.
bool DecodeXtext(std::string_view text, std::string* out);

}  // namespace holdfast::queue
