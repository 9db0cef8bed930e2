// smtp/mime/trace_header.h
// The Received field that a relay puts before a message (RFC 5321 4.4, RFC 3848, 6531, 8314), and
// the date format that it needs (RFC 5322 3.3).
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

namespace holdfast::smtp {

struct TraceFacts {
  std::string client_name;     // From EHLO or HELO.
  std::string client_literal;  // "[192.0.2.1]"
  std::string reverse_name;    // Verified reverse DNS; may be empty.
  std::string host;            // Ours.
  std::string protocol;        // `with` value.
  std::string tls_cipher;      // Empty without TLS.
  std::string queue_id;
  std::string only_recipient;  // The mailbox, if the message has exactly one recipient.
  absl::Time received;
  bool hides_client = false;
  std::set<std::string> forwarding_aliases = {};  // Each gets a comment with its ForwardingMark().
};

// Folded, ending in CRLF. Whatever the client chose is cleaned: nothing of it can end the field, a
// comment, or a clause. It is ASCII, so that a message that needs no SMTPUTF8 of its own needs none
// because of us: domains stand as A-labels, and a recipient that has no such form is left out.
std::string ReceivedField(const TraceFacts& facts);
// Whether a whole field has the layout and the kind of queue id that ReceivedField() writes.
bool IsHoldfastReceivedField(std::string_view field);
// How often `host` has received the message since it last passed a server other than Holdfast.
int DirectPassesThrough(std::string_view host, std::string_view header);

// A loop of aliases is recognized by these marks, because forwarding adds no field but Received.
inline constexpr size_t kForwardingMarksMax = 100;  // In one field.
// A checksum of the address, which other recipients of the message need not learn.
std::string ForwardingMark(std::string_view alias);
// The marks in all Received fields but that of `queue_id`, which may be empty.
std::set<std::string> EarlierForwardingMarks(std::string_view header, std::string_view queue_id);

// The `with` value: SMTP, ESMTP, ESMTPS, ESMTPA, ESMTPSA, and with `smtputf8` UTF8SMTP, UTF8SMTPS,
// UTF8SMTPA, UTF8SMTPSA.
struct ProtocolFacts {
  bool esmtp = false;
  bool tls = false;
  bool authenticated = false;
  bool smtputf8 = false;
};
std::string_view TransmissionType(const ProtocolFacts& facts);

// "Fri, 02 Jan 2026 03:04:05 +0000", always in UTC. For the years 0 to 9999.
std::string Rfc5322Date(absl::Time time);

}  // namespace holdfast::smtp
