// smtp/dkim/dkim_header.h
// Parses a header section for DKIM: finds the From domain and selects the fields to sign.
//
//   DkimHeader header;
//   while (header.Feed(piece)) ...;         // false: the section is over, or too long
//   SignedFields fields = SelectFields(header.fields());
//
// The signed fields are those that recipients see or mail clients act on. The most important are
// oversigned (listed once more than they occur), so that adding one breaks the signature (RFC 6376
// 8.15). Trace fields, X- fields and Bcc may change in transit and are not signed.
//
// Threads: pure; a DkimHeader belongs to one conversation.
// Limits:  kHeaderBytesMax; a longer section, or one with more than kSignedFieldsMax fields of one
//          name, is not signed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast::smtp {

struct DkimHeaderField {
  std::string name;       // Lower case.
  std::string_view text;  // Including the name and the final CRLF.
};

class DkimHeader {
 public:
  // Header sections over 1 MiB are refused with 552, but a conversion may enlarge them.
  static constexpr size_t kHeaderBytesMax = 4 << 20;

  // Consumes header bytes. True if more are expected.
  bool Feed(std::string_view bytes);

  // Whether the empty line has been seen.
  bool ended() const { return end_ != std::string::npos; }
  bool too_long() const { return !ended() && text_.size() > kHeaderBytesMax; }
  // The offset of the body in the input. Valid once ended().
  uint64_t bytes() const { return end_ + 2; }
  // The fields read so far. Their text points into this object.
  std::vector<DkimHeaderField> fields() const;

 private:
  std::string text_;
  size_t end_ = std::string::npos;  // Where the empty line begins.
};

// The domain of the last From address, as a routing key: lower case, A-labels. Uses the same parser
// as sender authorization (smtp/mime/from_addresses.h). Empty if there is no address, more than one
// From field, or an address literal.
std::string FromDomain(const std::vector<DkimHeaderField>& fields);

struct SignedFields {
  std::vector<std::string_view> names;  // For h=, in the order in which they are hashed.
  std::string canonical;                // The canonicalized fields to hash.
};
// Whether the next hop replaces Message-ID, Date and Feedback-ID, which breaks their signature.
enum class Stamps { kKept, kReplaced };
// `host`: the next hop's name in lower case. Only Amazon SES is known to replace them.
Stamps StampsAt(std::string_view host);
bool IsAmazonSes(std::string_view host);

// `bulk`: also the fields for feedback loops. kInvalidArgument: a field occurs too often.
absl::StatusOr<SignedFields> SelectFields(const std::vector<DkimHeaderField>& fields,
                                          Stamps stamps = Stamps::kKept, bool bulk = false);

}  // namespace holdfast::smtp
