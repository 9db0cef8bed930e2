// smtp/dkim/dkim_content.h
// DkimContent reads an outgoing message and produces the DKIM-Signature field to prepend. The
// message is read twice: first the header, to find the From domain, and then, only if that domain
// has a key, the whole content.
//
//   DkimContent look(DkimContent::kHeader);
//   while (look.Feed(piece)) ...;            key = ... FromDomain(look.header().fields()) ...
//   DkimContent whole(DkimContent::kAll);
//   while (whole.Feed(piece)) ...;           // to the end
//   field = whole.Sign({domain, selector}, key, now);      // And again with another key.
//
// Bare CR and LF are normalized as the SMTP client does when sending (DataEncoder).
//
// Threads: belongs to one conversation.
// Errors:  kInvalidArgument: the message cannot be signed.
// Limits:  holds the header section and at most 32 KiB of the body in memory.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "smtp/dkim/dkim_header.h"
#include "smtp/dkim/dkim_key.h"
#include "smtp/dkim/dkim_signature.h"
#include "smtp/protocol/data_framing.h"

namespace holdfast::smtp {

class DkimContent {
 public:
  enum What { kHeader, kAll };
  // See SelectFields() for `stamps` and `bulk`.
  explicit DkimContent(What what, Stamps stamps = Stamps::kKept, bool bulk = false)
      : what_(what), stamps_(stamps), bulk_(bulk) {}

  // False once no more input is needed.
  bool Feed(std::string_view piece);
  const DkimHeader& header() const { return header_; }
  // Call after the last chunk, once for each key.
  absl::StatusOr<std::string> Sign(const DkimName& name, const DkimKey& key, absl::Time now);

 private:
  bool Take(std::string_view bytes);
  absl::Status Finish();

  const What what_;
  const Stamps stamps_;
  const bool bulk_;
  ContentScanner lines_{BareLineEnds::kNormalise};
  std::string normal_;
  DkimHeader header_;
  uint64_t bytes_ = 0;
  DkimBodyHash body_;
  std::optional<std::string> body_hash_;  // Set once the body is complete.
  SignedFields fields_;
};

}  // namespace holdfast::smtp
