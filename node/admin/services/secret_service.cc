#include "node/admin/services/secret_service.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/ranges.h>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/record_problems.h"
#include "node/common/error_detail.h"
#include "node/http/webhooks/webhook_secrets.h"
#include "node/objects/secret_checks.h"
#include "node/replication/records/stored_secret.h"
#include "node/security/acme/acme_records.h"
#include "node/security/auth/imported_password.h"
#include "node/security/auth/password.h"
#include "node/security/auth/user_keys.h"
#include "node/security/outbound_auth/login_name.h"
#include "proto/record.pb.h"
#include "proto/secrets.grpc.pb.h"

namespace holdfast::node {
namespace {

// Records that are re-encrypted in one log entry.
constexpr size_t kRenewedAtOnce = 100;

std::vector<std::string> UsesOf(const PolicySettings& policy, const std::string& name) {
  std::vector<std::string> uses;
  for (const auto& [key, route] : policy.routes) {
    const std::vector<std::string> names = SecretsOf(route);
    if (std::find(names.begin(), names.end(), name) != names.end()) uses.push_back("route " + key);
  }
  if (policy.page_login && policy.page_login->password_secret == name) {
    uses.emplace_back("page_login");
  }
  if (policy.forwarding && (policy.forwarding->secret == name ||
                            std::ranges::contains(policy.forwarding->imported_secrets, name))) {
    uses.emplace_back("forwarding");
  }
  for (const DirectorySettings& one : policy.directories) {
    if (one.password_secret == name) uses.push_back("directory " + one.name);
  }
  return uses;
}

absl::StatusOr<bool> IsStoredValue(const RecordStore& store,
                                   const admin::SecretCompareRequest& request) {
  const std::shared_ptr<const RecordSnapshot> records = store.Current();
  const std::string field = format("{}.{}", request.kind(), request.field());
  const std::string& value = request.value();
  if (field == "acme.authority") return AcmeAccountOf(*records).authority() == value;
  const RecordRow* const row = records->Find(request.kind(), request.name());
  if (row == nullptr) return absl::NotFoundError("no object has this kind and name");
  if (RecordStore::AuthorOf(*row).actor == kTokenServerActor)
    return absl::FailedPreconditionError("the provider has replaced this refresh token");
  if (field == "user.password" && !RecordStore::HasSecret(*row))
    return absl::FailedPreconditionError("the user's directory has its password");
  HOLDFAST_ASSIGN_OR_RETURN(const std::string stored, store.Secret(*row));
  if (field == "secret.value") return SameBytes(stored, value);
  if (field == "webhook.secret") return SameBytes(WebhookSecrets::Decode(stored).signing, value);
  if (field == "webhook.basic_auth")
    return SameBytes(WebhookSecrets::Decode(stored).basic_auth, value);
  if (field != "user.password") return InvalidInput("field", "a cluster file has no such secret");
  record::UserKeys keys;
  if (!keys.ParseFromString(stored)) return false;
  if (keys.imported_hash().empty()) return IsCurrentPassword(value, keys);
  const absl::Status checked = CheckImportedPassword(value, keys);
  if (!checked.ok() && !absl::IsUnauthenticated(checked)) return checked;
  return checked.ok();
}

class SecretService final : public AdminMethods<admin::Secrets> {
 public:
  explicit SecretService(const SecretServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(SecretSet, Set);
  HOLDFAST_ADMIN_METHOD(SecretList, List);
  HOLDFAST_ADMIN_METHOD(SecretCompare, Compare);
  HOLDFAST_ADMIN_METHOD(SecretRemove, Remove);
  HOLDFAST_ADMIN_METHOD(SecretDiscard, Discard);
  HOLDFAST_ADMIN_METHOD(SecretRenew, Renew);

 private:
  absl::Status Set(const AdminCall& call, const admin::SecretSetRequest& request,
                   admin::SecretSetResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(CheckObjectName("secret", request.name()));
    HOLDFAST_RETURN_IF_ERROR(AtField("value", CheckSecretValue(request.value())));
    record::Secret open;
    if (request.has_expires()) {
      const absl::Time expires = absl::FromUnixSeconds(request.expires().seconds());
      HOLDFAST_RETURN_IF_ERROR(CheckSecretExpiry(expires, parts_.clock.Now()));
      open.set_expires_us(absl::ToUnixMicros(expires));
    }
    RecordEdit edit = parts_.record_store.EditOf(kSecretKind, request.name());
    edit.open = open.SerializeAsString();
    edit.secret = request.value();
    response->set_replaced(edit.expected_version != 0);
    std::vector<RecordEdit> edits = {std::move(edit)};
    HOLDFAST_RETURN_IF_ERROR(KeepPreviousSrsSecret(request, &edits));
    return parts_.record_store.Change(edits, NoteOf(call, request.name()), call.deadline);
  }

  // Bounces to addresses that it has made arrive for weeks.
  absl::Status KeepPreviousSrsSecret(const admin::SecretSetRequest& request,
                                     std::vector<RecordEdit>* edits) const {
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    const std::optional<ForwardingSettings>& forwarding = policy->settings().forwarding;
    if (!forwarding || forwarding->secret != request.name() || edits->front().expected_version == 0)
      return absl::OkStatus();
    // A value that is lost can be discarded first.
    HOLDFAST_ASSIGN_OR_RETURN(LoginSecret old, StoredSecret(parts_.record_store, request.name()));
    if (SameBytes(old.value, request.value())) return absl::OkStatus();
    edits->push_back(parts_.record_store.EditOf(kPreviousSecretKind, request.name()));
    edits->back().secret = std::move(old.value);
    return absl::OkStatus();
  }

  absl::Status List(const AdminCall&, const admin::SecretListRequest&,
                    admin::SecretListResponse* response) const {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    for (const UnreadableRecord& one : parts_.record_store.Unreadable()) {
      admin::UnreadableItem& item = *response->add_unreadable();
      item.set_item(one.item);
      item.set_key(SecretKeys::NameOf(one.key_id));
      item.set_lost(one.is_lost);
    }
    for (const RecordRow& row : records->All(kSecretKind)) {
      admin::Secret& secret = *response->add_secrets();
      secret.set_name(row.name);
      const RecordAuthor author = RecordStore::AuthorOf(row);
      secret.set_actor(author.actor);
      SetTimestamp(author.changed, secret.mutable_set());
      const absl::Time expires = SecretEnds(row);
      if (expires != absl::InfiniteFuture()) SetTimestamp(expires, secret.mutable_expires());
      for (std::string& use : UsesOf(policy->settings(), row.name)) {
        secret.add_used_by(std::move(use));
      }
      const absl::Status opened = parts_.record_store.Secret(row).status();
      if (!opened.ok()) secret.set_problem(std::string(Message(opened)));
    }
    return absl::OkStatus();
  }

  absl::Status Compare(const AdminCall&, const admin::SecretCompareRequest& request,
                       admin::SecretCompareResponse* response) const {
    HOLDFAST_ASSIGN_OR_RETURN(const bool same, IsStoredValue(parts_.record_store, request));
    response->set_same(same);
    return absl::OkStatus();
  }

  absl::Status Remove(const AdminCall& call, const admin::SecretRemoveRequest& request,
                      admin::SecretRemoveResponse*) {
    RecordEdit edit = parts_.record_store.EditOf(kSecretKind, request.name());
    if (edit.expected_version == 0) {
      return MakeStatus(absl::StatusCode::kNotFound, "no secret `{}`", request.name());
    }
    const auto uses = UsesOf(parts_.policy.Current()->settings(), request.name());
    if (!uses.empty() && !request.force()) {
      return WithOverride(
          MakeStatus(absl::StatusCode::kFailedPrecondition,
                     "the policy uses this secret ({}): change the policy first", uses.front()),
          "force", ", or use --force");
    }
    std::vector edits = {std::move(edit),
                         parts_.record_store.EditOf(kPreviousSecretKind, request.name())};
    if (edits.back().expected_version == 0) edits.pop_back();
    for (RecordEdit& one : edits) one.remove = true;
    return parts_.record_store.Change(edits, NoteOf(call, request.name()), call.deadline);
  }

  // A node that missed a rotation would re-encrypt with the key that is about to be deleted.
  absl::Status CheckNoPeerHasNewerKey() const {
    // The table also keeps the last heartbeat of stopped and removed nodes.
    constexpr absl::Duration kHeartbeatAgeMax = absl::Minutes(1);
    const std::vector<std::string> own = parts_.record_store.KeyIds();
    if (own.empty()) return absl::OkStatus();
    for (const auto& [peer, last] : parts_.beats.All()) {
      if (parts_.clock.SinceBoot() - last.heard > kHeartbeatAgeMax) continue;
      const auto& ids = last.beat.secrets_key_ids();  // Newest first, like `own`.
      if (std::count(ids.begin(), ids.end(), own[0]) > 0 &&
          std::count(own.begin(), own.end(), ids[0]) == 0) {
        return MakeStatus(absl::StatusCode::kFailedPrecondition,
                          "node {} has a newer secrets key than this node: copy its key file to "
                          "every node, and repeat the command",
                          peer.value());
      }
    }
    return absl::OkStatus();
  }

  absl::Status Discard(const AdminCall& call, const admin::SecretDiscardRequest& request,
                       admin::SecretRemoveResponse*) {
    constexpr int kItemsMax = 100;
    if (request.items().empty() || request.items_size() > kItemsMax) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "name 1 to {} items", kItemsMax);
    }
    const std::vector<UnreadableRecord> unreadable = parts_.record_store.Unreadable();
    const std::set<std::string> items(request.items().begin(), request.items().end());
    std::vector<RecordEdit> edits;
    for (const std::string& item : items) {
      const auto found = std::ranges::find(unreadable, item, &UnreadableRecord::item);
      if (found == unreadable.end()) {
        return WithRemedy(MakeStatus(absl::StatusCode::kNotFound, "`{}` is not an unreadable item",
                                     item.substr(0, 300)),
                          {"secret list"});
      }
      if (!found->is_lost) {
        return MakeStatus(absl::StatusCode::kFailedPrecondition,
                          "another node has the key for {}, or does not answer; copy its key file "
                          "to this node",
                          item);
      }
      const size_t slash = item.find('/');
      edits.push_back(parts_.record_store.EditOf(item.substr(0, slash), item.substr(slash + 1)));
      edits.back().remove = true;
    }
    const std::string detail = format("{}", fmt::join(items, " "));
    return parts_.record_store.Change(edits, NoteOf(call, detail.substr(0, 900)), call.deadline);
  }

  absl::Status Renew(const AdminCall& call, const admin::SecretRenewRequest&,
                     admin::SecretRenewResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(CheckNoPeerHasNewerKey());
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    std::vector<RecordEdit> edits;
    size_t bytes = 0;
    const auto change = [&]() -> absl::Status {
      if (edits.empty()) return absl::OkStatus();
      HOLDFAST_RETURN_IF_ERROR(parts_.record_store.Change(
          edits, NoteOf(call, format("records: {}", edits.size())), call.deadline));
      response->set_renewed(response->renewed() + static_cast<uint32_t>(edits.size()));
      edits.clear();
      bytes = 0;
      return absl::OkStatus();
    };
    for (const RecordRow& row : records->All()) {
      if (!RecordStore::HasSecret(row)) continue;
      RecordEdit edit{row.kind, row.name, row.version, false, RecordStore::OpenPart(row), ""};
      HOLDFAST_ASSIGN_OR_RETURN(edit.secret, parts_.record_store.Secret(row));
      edit.with_newest_key = true;
      edit.author = RecordStore::AuthorOf(row);
      edits.push_back(std::move(edit));
      bytes += row.value.size();
      if (edits.size() == kRenewedAtOnce || bytes > kChangeBytesMax / 2) {
        HOLDFAST_RETURN_IF_ERROR(change());
      }
    }
    return change();
  }

  const SecretServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeSecretService(const SecretServiceParts& parts) {
  return std::make_unique<SecretService>(parts);
}

}  // namespace holdfast::node
