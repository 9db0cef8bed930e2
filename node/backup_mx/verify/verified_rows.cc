#include "node/backup_mx/verify/verified_rows.h"

#include <charconv>
#include <cstdint>
#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

// Removes the time, and the space after it, from the front of `value`.
std::optional<absl::Time> TakeRowTime(std::string_view* value) {
  int64_t seconds = 0;
  const auto [end, error] = std::from_chars(value->data(), value->data() + value->size(), seconds);
  if (error != std::errc()) return std::nullopt;
  value->remove_prefix(static_cast<size_t>(end - value->data()));
  if (value->starts_with(' ')) {
    value->remove_prefix(1);
  } else if (!value->empty()) {
    return std::nullopt;
  }
  return absl::FromUnixSeconds(seconds);
}

}  // namespace

std::string ConfirmedAddress::Encode(std::string_view key) const {
  const int64_t seconds = absl::ToUnixSeconds(at);
  return spelling == key ? format("{}", seconds) : format("{} {}", seconds, spelling);
}

std::optional<ConfirmedAddress> ConfirmedAddress::Decode(std::string_view key,
                                                         std::string_view value) {
  const std::optional<absl::Time> time = TakeRowTime(&value);
  if (!time) return std::nullopt;
  return ConfirmedAddress{*time, std::string(value.empty() ? key : value)};
}

std::string CatchAllCheck::Encode() const {
  return format("{} {} {}", absl::ToUnixSeconds(at), accepts_all ? 1 : 0, primary);
}

std::optional<CatchAllCheck> CatchAllCheck::Decode(std::string_view value) {
  const std::optional<absl::Time> time = TakeRowTime(&value);
  if (!time || !(value.starts_with("0 ") || value.starts_with("1 "))) return std::nullopt;
  return CatchAllCheck{*time, value.front() == '1', std::string(value.substr(2))};
}

void UnwrittenRows::Add(VerifiedRowChanges changes) {
  for (auto& [key, value] : changes) {
    if (waiting_.size() < rows_max_ || waiting_.contains(key)) waiting_[key] = std::move(value);
  }
}

const std::optional<std::string>* UnwrittenRows::Find(const VerifiedRowKey& key) const {
  for (const VerifiedRowChanges* const changes : {&waiting_, &batch_}) {
    if (const auto found = changes->find(key); found != changes->end()) return &found->second;
  }
  return nullptr;
}

const VerifiedRowChanges& UnwrittenRows::TakeBatch(size_t rows_max) {
  batch_.clear();
  while (!waiting_.empty() && batch_.size() < rows_max) {
    batch_.insert(waiting_.extract(waiting_.begin()));
  }
  return batch_;
}

}  // namespace holdfast::node
