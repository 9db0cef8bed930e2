#include "smtp/dkim/dkim_content.h"

#include <algorithm>

namespace holdfast::smtp {

bool DkimContent::Take(std::string_view bytes) {
  const uint64_t before = bytes_;
  bytes_ += bytes.size();
  if (!header_.ended()) (void)header_.Feed(bytes);
  if (header_.too_long()) return false;
  if (what_ == kHeader) return !header_.ended();
  if (!header_.ended()) return true;
  const uint64_t header_bytes = header_.bytes();
  body_.Feed(bytes.substr(header_bytes > before ? header_bytes - before : 0));
  return true;
}

bool DkimContent::Feed(std::string_view piece) {
  while (!piece.empty()) {
    // Little of the body is read with the header, and the copy stays in the processor's cache.
    const std::string_view slice = piece.substr(0, header_.ended() ? 16 << 10 : 1 << 10);
    piece.remove_prefix(slice.size());
    normal_.clear();
    lines_.Feed(slice, &normal_);
    if (!Take(normal_)) return false;
  }
  return true;
}

absl::Status DkimContent::Finish() {
  if (body_hash_) return absl::OkStatus();
  normal_.clear();
  lines_.Finish(&normal_);
  if (!Take(normal_)) return absl::InvalidArgumentError("its header is too long");
  HOLDFAST_ASSIGN_OR_RETURN(fields_, SelectFields(header_.fields(), stamps_, bulk_));
  body_hash_ = body_.Finish();
  return absl::OkStatus();
}

absl::StatusOr<std::string> DkimContent::Sign(const DkimName& name, const DkimKey& key,
                                              absl::Time now) {
  HOLDFAST_RETURN_IF_ERROR(Finish());
  const DkimField field(name, key.kind(), now, fields_, *body_hash_);
  HOLDFAST_ASSIGN_OR_RETURN(const std::string signature, key.Sign(field.signed_text()));
  return field.Finish(signature);
}

}  // namespace holdfast::smtp
