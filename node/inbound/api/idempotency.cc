#include "node/inbound/api/idempotency.h"

#include <absl/time/clock.h>
#include <openssl/evp.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "base/text.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/groups/group_tables.h"
#include "proto/command.pb.h"
#include "queue/state/idempotency_rows.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

// A leader that has not answered by then may be a leader no more.
constexpr absl::Duration kReadIndexTimeout = absl::Milliseconds(500);
constexpr absl::Duration kReadIndexRetry = absl::Milliseconds(50);
constexpr absl::Duration kLookupTimeMax = absl::Seconds(30);

// Each part is preceded by its length, so that different lists have different hashes.
std::string IdempotencyHash(const std::vector<std::string_view>& parts) {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> hash(EVP_MD_CTX_new(),
                                                                     EVP_MD_CTX_free);
  bool done = hash != nullptr && EVP_DigestInit_ex(hash.get(), EVP_sha256(), nullptr) == 1;
  for (const std::string_view part : parts) {
    const std::string length = format("{}:", part.size());
    done = done && EVP_DigestUpdate(hash.get(), length.data(), length.size()) == 1 &&
           EVP_DigestUpdate(hash.get(), part.data(), part.size()) == 1;
  }
  unsigned char digest[EVP_MAX_MD_SIZE];
  HOLDFAST_CHECK(done && EVP_DigestFinal_ex(hash.get(), digest, nullptr) == 1) << "SHA-256 failed";
  return {reinterpret_cast<const char*>(digest), queue::kIdempotencyHashBytes};
}

// A string of RFC 8941 loses its quotes and escapes. Other text stays as it is.
std::string UnquotedKey(std::string_view text) {
  if (text.size() < 2 || text.front() != '"' || text.back() != '"') return std::string(text);
  std::string key;
  for (size_t i = 1; i + 1 < text.size(); ++i) {
    if (text[i] == '\\' && i + 2 < text.size()) ++i;
    key.push_back(text[i]);
  }
  return key;
}

// From this node's replica, which may be behind.
FirstAnswer ReadFirstAnswer(const IdempotencyKeys::Parts& parts, const IdempotencyClaim& claim) {
  const std::unique_ptr<raft::StateReader> rows = parts.groups.Rows(claim.group);
  if (rows == nullptr) return absl::UnavailableError("this node has no replica of the queue yet");
  const GroupReader reader(*rows);
  HOLDFAST_ASSIGN_OR_RETURN(const auto row, queue::ReadIdempotencyKey(reader, claim.key));
  if (!row || row->expires_us() <= absl::ToUnixMicros(parts.clock.Now())) {
    return std::optional<std::string>();
  }
  if (row->digest() != claim.digest) return absl::InvalidArgumentError(KeyReused().detail);
  return std::optional<std::string>(row->answer());
}

}  // namespace

// Shared with the callbacks of FreshRows::Ask(), which may outlive the lookup.
struct IdempotencyKeys::Lookup::ReadIndex {
  Mutex mutex;
  std::optional<raft::LogIndex> index ABSL_GUARDED_BY(mutex);
  bool refused ABSL_GUARDED_BY(mutex) = false;
};

IdempotencyKeys::Lookup::Lookup(const IdempotencyKeys& keys, IdempotencyClaim claim,
                                absl::Duration until)
    : parts_(keys.parts_),
      claim_(std::move(claim)),
      until_(until),
      index_(std::make_shared<ReadIndex>()) {}

std::optional<FirstAnswer> IdempotencyKeys::Lookup::Poll() {
  std::optional<raft::LogIndex> index;
  const absl::Duration now = parts_.clock.SinceBoot();
  bool ask = false;
  {
    MutexLock lock(index_->mutex);
    index = index_->index;
    ask = !index && now - asked_ >= (index_->refused ? kReadIndexRetry : kReadIndexTimeout);
    if (ask) index_->refused = false;
  }
  const bool is_current = index && parts_.groups.Applied(claim_.group) >= *index;
  // Rows are committed, so a key that is there needs no leader. Only its absence does.
  FirstAnswer answer = ReadFirstAnswer(parts_, claim_);
  if (answer.ok() ? is_current || answer->has_value() : !absl::IsUnavailable(answer.status())) {
    return answer;
  }
  if (now >= until_) {
    if (!answer.ok()) return answer;
    return FirstAnswer(absl::UnavailableError(
        "the queue group of this idempotency key has no reachable leader; repeat the request"));
  }
  if (ask) {
    asked_ = now;
    FreshRows({parts_.groups, parts_.peers, parts_.clock, parts_.self})
        .Ask(claim_.group, kReadIndexTimeout * 2,
             [shared = index_](const FreshRows::PointOrWhy& point) {
               MutexLock lock(shared->mutex);
               shared->refused = !point.ok();
               if (point.ok() && !shared->index) shared->index = *point;
             });
  }
  return std::nullopt;
}

std::optional<ApiProblem> IdempotencyKeys::ReadClaim(const ApiRequest& request,
                                                     std::optional<IdempotencyClaim>* claim) const {
  claim->reset();
  const auto is_key = [](const ApiField& field) { return field.name == "idempotency-key"; };
  const auto count = std::count_if(request.headers.begin(), request.headers.end(), is_key);
  if (count == 0) return std::nullopt;
  if (count > 1) return InvalidField("Idempotency-Key", "occurs twice");
  const std::string key = UnquotedKey(*request.Header("idempotency-key"));
  const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
  if (key.empty() || key.size() > kIdempotencyKeyBytesMax ||
      !std::all_of(key.begin(), key.end(), is_printable)) {
    return InvalidField("Idempotency-Key", format("must have 1 to {} printable ASCII characters",
                                                  kIdempotencyKeyBytesMax));
  }
  const std::string type = request.MediaType();
  std::vector<std::string_view> content = {request.method, request.path, type, request.body};
  for (const ApiField& field : request.query) {
    content.emplace_back(field.name);
    content.emplace_back(field.value);
  }
  *claim = Claim(request.user_id_scope, key, IdempotencyHash(content));
  return std::nullopt;
}

IdempotencyClaim IdempotencyKeys::Claim(std::string_view user, std::string_view key,
                                        std::string_view content) const {
  IdempotencyClaim claim{IdempotencyHash({user, key}), IdempotencyHash({content}), GroupId{},
                         parts_.keep_for};
  uint32_t number = 0;
  for (const unsigned char c : claim.key.substr(0, 4)) number = number << 8 | c;
  claim.group = GroupId{1 + number % parts_.queue_groups};
  return claim;
}

FirstAnswer IdempotencyKeys::Find(const IdempotencyClaim& claim, absl::Time deadline) const {
  const absl::Duration timeout = std::min(deadline - parts_.clock.Now(), kLookupTimeMax);
  Lookup lookup(*this, claim, parts_.clock.SinceBoot() + timeout);
  while (true) {
    if (std::optional<FirstAnswer> answer = lookup.Poll()) return *std::move(answer);
    absl::SleepFor(lookup.NextPause());
  }
}

absl::Duration IdempotencyKeys::Lookup::NextPause() {
  pause_ = std::clamp(pause_ * 1.5, absl::Microseconds(300), absl::Milliseconds(20));
  return pause_;
}

void AttachIdempotencyKey(const IdempotencyClaim& claim, std::string answer, absl::Time now,
                          command::Command* command) {
  command::Idempotency& attached = *command->mutable_idempotency();
  attached.set_key(claim.key);
  attached.set_digest(claim.digest);
  attached.set_answer(std::move(answer));
  attached.set_stamped_us(absl::ToUnixMicros(now));
  attached.set_expires_us(absl::ToUnixMicros(now + claim.keep_for));
}

void IdempotencyKeys::Sweep() {
  // A key stays a little longer, for nodes whose clocks are behind and by which it has not expired.
  const absl::Time cutoff = parts_.clock.Now() - std::min(absl::Minutes(1), parts_.keep_for / 4);
  const int64_t cutoff_us = absl::ToUnixMicros(cutoff);
  // A replica that was behind may have received older keys since.
  if (parts_.clock.SinceBoot() >= next_full_sweep_) {
    next_full_sweep_ = parts_.clock.SinceBoot() + absl::Hours(1);
    swept_until_us_.clear();
  }
  for (uint32_t number = 1; number <= parts_.queue_groups; ++number) {
    const GroupId group{number};
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(group);
    if (rows == nullptr) continue;
    // Followers advance too, so that a new leader does not scan over many deleted rows.
    int64_t& from_us = swept_until_us_[group];
    const std::optional<int64_t> first = queue::FirstIdempotencyExpiry(GroupReader(*rows), from_us);
    // A key that is still on its way to this replica may expire a little before `first`.
    const absl::Time settled = absl::FromUnixMicros(std::min(first.value_or(cutoff_us), cutoff_us));
    from_us = std::max(from_us, absl::ToUnixMicros(settled - absl::Minutes(1)));
    if (!first || *first >= cutoff_us || !parts_.groups.LeaderOf(group).here) continue;
    command::Command command;
    command.mutable_expire_idempotency_keys()->set_from_us(*first);
    command.mutable_expire_idempotency_keys()->set_stamped_us(cutoff_us);
    // If it fails, the next call finds the same keys.
    parts_.groups.ProposeHere(group, std::move(command), {}, [](const raft::ProposeResult&) {});
  }
}

ApiProblem KeyReused() {
  return {422, "idempotency_key_reused",
          "This Idempotency-Key was used for a different request. Use a new key for each request, "
          "and the same key only to repeat it unchanged."};
}

}  // namespace holdfast::node
