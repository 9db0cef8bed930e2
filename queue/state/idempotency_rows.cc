#include "queue/state/idempotency_rows.h"

#include <limits>

#include "queue/state/apply_step.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

constexpr size_t kExpiryPrefixBytes = 10;  // Family, format and time.

std::string IdempotencyRowKey(std::string_view key) {
  return FamilyPrefix(KeyFamily::kIdempotencyKey).append(key);
}

// A negative time sorts last, and no row has one.
std::string IdempotencyExpiryKey(int64_t expires_us, std::string_view key = "") {
  std::string bytes = FamilyPrefix(KeyFamily::kIdempotencyExpiry);
  for (int shift = 56; shift >= 0; shift -= 8) {
    bytes.push_back(static_cast<char>(expires_us >> shift));
  }
  return bytes.append(key);
}

}  // namespace

absl::Status CheckIdempotencyKey(const command::Command& command, const TablesReader& tables) {
  if (!command.has_idempotency()) return absl::OkStatus();
  const command::Idempotency& claim = command.idempotency();
  if (ReadStateVersion(tables).value_or(kFirstStateVersion) < kIdempotencyStateVersion) {
    return absl::UnavailableError("the queue group is not at feature level 3 yet");
  }
  if (claim.key().size() != kIdempotencyHashBytes ||
      claim.digest().size() != kIdempotencyHashBytes ||
      claim.answer().size() > kIdempotencyAnswerBytesMax || claim.expires_us() <= 0) {
    return absl::InvalidArgumentError("the idempotency key is malformed");
  }
  const auto known = Load<command::Idempotency>(tables, IdempotencyRowKey(claim.key()));
  if (!known || known->expires_us() <= claim.stamped_us()) return absl::OkStatus();
  return absl::AlreadyExistsError("the idempotency key was used by an earlier request");
}

void StoreIdempotencyKey(const command::Command& command, Tables& tables) {
  if (!command.has_idempotency()) return;
  const command::Idempotency& claim = command.idempotency();
  const std::string key = IdempotencyRowKey(claim.key());
  if (const auto expired = Load<command::Idempotency>(tables, key)) {
    tables.Delete(IdempotencyExpiryKey(expired->expires_us(), claim.key()));
  }
  tables.Put(key, EncodeRow(claim));
  tables.Put(IdempotencyExpiryKey(claim.expires_us(), claim.key()), "");
}

absl::Status ExpireIdempotencyKeys(const command::ExpireIdempotencyKeys& expire, Tables& tables) {
  if (expire.from_us() < 0 || expire.from_us() > expire.stamped_us()) {
    return absl::InvalidArgumentError("the range of times is not valid");
  }
  std::vector<std::string> expired;
  tables.Scan(IdempotencyExpiryKey(expire.from_us()), IdempotencyExpiryKey(expire.stamped_us()),
              kKeysExpiredPerCommandMax, [&expired](std::string_view key, std::string_view) {
                expired.emplace_back(key);
                return true;
              });
  for (const std::string& key : expired) {
    tables.Delete(IdempotencyRowKey(std::string_view(key).substr(kExpiryPrefixBytes)));
    tables.Delete(key);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<command::Idempotency>> ReadIdempotencyKey(const TablesReader& tables,
                                                                       std::string_view key) {
  const std::optional<std::string> value = tables.Get(IdempotencyRowKey(key));
  HOLDFAST_RETURN_IF_ERROR(tables.status());
  std::optional<command::Idempotency> row;
  if (value) HOLDFAST_RETURN_IF_ERROR(DecodeRow(*value, &row.emplace()));
  return row;
}

std::optional<int64_t> FirstIdempotencyExpiry(const TablesReader& tables, int64_t from_us) {
  std::optional<int64_t> first;
  tables.Scan(IdempotencyExpiryKey(from_us), IdempotencyExpiryKey(-1), 1,
              [&first](std::string_view key, std::string_view) {
                uint64_t time = 0;
                for (const unsigned char c : key.substr(2, 8)) time = time << 8 | c;
                first = static_cast<int64_t>(time);
                return false;
              });
  return first;
}

std::vector<std::string> CheckIdempotencyInvariants(const TablesReader& tables) {
  constexpr size_t kAll = std::numeric_limits<size_t>::max();
  std::vector<std::string> findings;
  std::vector<std::string> wanted;
  const KeyRange keys = PrefixRange(FamilyPrefix(KeyFamily::kIdempotencyKey));
  tables.Scan(keys.from, keys.to, kAll, [&](std::string_view key, std::string_view value) {
    command::Idempotency row;
    if (!DecodeRow(value, &row).ok() || key != IdempotencyRowKey(row.key())) {
      findings.emplace_back("idempotency key: unreadable");
    }
    wanted.push_back(IdempotencyExpiryKey(row.expires_us(), row.key()));
    return true;
  });
  for (const std::string& key : wanted) {
    if (!tables.Get(key)) findings.emplace_back("idempotency key: it has no expiry row");
  }
  const KeyRange order = PrefixRange(FamilyPrefix(KeyFamily::kIdempotencyExpiry));
  const auto any = [](std::string_view, std::string_view) { return true; };
  if (tables.Scan(order.from, order.to, kAll, any).rows > wanted.size()) {
    findings.emplace_back("idempotency key: an expiry row has no key");
  }
  return findings;
}

}  // namespace holdfast::queue
