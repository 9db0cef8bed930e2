#include "node/backup_mx/forwarding/forwarder.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/backup_mx/forwarding/dmarc_guard.h"
#include "node/backup_mx/forwarding/srs.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/config/mail_rules.h"
#include "node/replication/control/policy.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/records/record_store.h"
#include "queue/state/forwarded_rows.h"

namespace holdfast::node {
namespace {

absl::Duration SrsLifetimeOf(const PolicySettings& policy) {
  absl::Duration queued;
  for (const auto& [pattern, one] : policy.destinations)
    queued = std::max(queued, one.retry.expiry);
  return queued + kLateBounceTime;
}

// nullopt: there is no such record.
absl::StatusOr<std::optional<std::string>> ReadSrsSecret(const Forwarder::Parts& parts,
                                                         std::string_view kind,
                                                         const std::string& name) {
  const std::shared_ptr<const RecordSnapshot> records = parts.records.Current();
  const RecordRow* const row = records->Find(kind, name);
  if (row == nullptr) return std::nullopt;
  absl::StatusOr<std::string> secret = RecordStore::Secret(*row, parts.keys);
  if (secret.ok()) return *std::move(secret);
  return MakeStatus(absl::StatusCode::kUnavailable, "this node cannot decrypt the secret `{}`: {}",
                    name, Message(secret.status()));
}

}  // namespace

absl::StatusOr<std::string> Forwarder::Secret(const PolicySettings& policy) const {
  if (!policy.forwarding) return absl::UnavailableError("the policy has no `forwarding`");
  HOLDFAST_ASSIGN_OR_RETURN(std::optional<std::string> secret,
                            ReadSrsSecret(parts_, kSecretKind, policy.forwarding->secret));
  if (secret) return *std::move(secret);
  return MakeStatus(absl::StatusCode::kUnavailable, "there is no secret `{}`",
                    policy.forwarding->secret);
}

absl::StatusOr<std::string> Forwarder::AddressFor(const PolicySettings& policy,
                                                  std::string_view sender) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string secret, Secret(policy));
  const smtp::Path path = MailboxPath(sender);
  if (path.is_null()) return policy.forwarding->postmaster();
  const SrsAlphabet alphabet =
      parts_.level.Has(Feature::kUrlSafeSrs) ? SrsAlphabet::kBase64Url : SrsAlphabet::kBase64;
  return format("{}@{}", LocalPartOfKey(EncodeSrs(path, secret, parts_.clock.Now(), alphabet)),
                policy.forwarding->domain);
}

absl::StatusOr<ForwardedSender> Forwarder::SenderFor(const PolicySnapshot& policy,
                                                     const ForwardedMessage& mail) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string address, AddressFor(policy.settings(), mail.sender));
  // Without the flag, the original sender also selects the route, which must be the same one.
  const bool has_flag = parts_.level.Has(Feature::kKeptSenders);
  const auto has_same_route = [&](const std::string& destination) {
    return &policy.FirstRouteFor(destination, mail.sender) ==
           &policy.FirstRouteFor(destination, address);
  };
  SenderChoice choice = ChooseSender(
      {policy.settings().forwarding->domain, parts_.hostname, mail.sender, mail.sender_spf,
       mail.from, has_flag || std::ranges::all_of(mail.destinations, has_same_route)});
  if (choice.keeps_sender)
    return ForwardedSender{has_flag ? address : std::string(mail.sender), has_flag};
  const bool is_rewritten = choice.hold_reason.empty();
  return ForwardedSender{address, false, std::move(choice.hold_reason), is_rewritten};
}

absl::StatusOr<smtp::Path> Forwarder::Decode(const PolicySettings& policy,
                                             const smtp::Path& address) const {
  std::vector<SrsKey> keys(1);
  HOLDFAST_ASSIGN_OR_RETURN(keys.front().secret, Secret(policy));
  const auto add = [&](std::string_view kind, const std::string& name, size_t characters) {
    const absl::StatusOr<std::optional<std::string>> secret = ReadSrsSecret(parts_, kind, name);
    if (secret.ok() && *secret) keys.push_back({**secret, characters});
    return secret.status();
  };
  HOLDFAST_RETURN_IF_ERROR(add(kPreviousSecretKind, policy.forwarding->secret, kSrsHashCharacters));
  for (const std::string& name : policy.forwarding->imported_secrets) {
    for (const std::string_view kind : {kSecretKind, kPreviousSecretKind})
      HOLDFAST_RETURN_IF_ERROR(add(kind, name, kPostSrsdHashCharacters));
  }
  std::optional<smtp::Path> sender = DecodeSrs(smtp::UnquoteLocalPart(address.local_part), keys,
                                               parts_.clock.Now(), SrsLifetimeOf(policy));
  if (!sender) return absl::NotFoundError("the SRS address is invalid or has expired");
  // Mail that was forwarded here twice has an SRS1 address, which leads to one of our SRS0.
  if (sender->domain_key == policy.forwarding->domain && HasSrsPrefix(sender->local_part)) {
    absl::StatusOr<smtp::Path> first = Decode(policy, *sender);
    if (!absl::IsNotFound(first.status())) return first;
  }
  return *std::move(sender);
}

absl::StatusOr<uint64_t> Forwarder::QueuedBytes(std::string_view domain) const {
  uint64_t sum = 0;
  for (uint32_t group = 1; group <= parts_.queue_groups; ++group) {
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(GroupId{group});
    if (rows == nullptr) continue;
    HOLDFAST_ASSIGN_OR_RETURN(const uint64_t bytes,
                              queue::ReadForwardedBytes(GroupReader(*rows), domain));
    sum += bytes;
  }
  return sum;
}

}  // namespace holdfast::node
