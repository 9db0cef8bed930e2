#include "node/admin/services/api_key_service.h"

#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/common/error_detail.h"
#include "node/inbound/api/api_keys.h"
#include "node/security/auth/users.h"
#include "proto/users.grpc.pb.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kKeyCommentBytesMax = 256;

absl::StatusOr<record::User> OwnerOfKeys(const RecordSnapshot& records, const std::string& text) {
  std::optional<record::User> user = FindUser(records, UserName(text));
  if (user) return *std::move(user);
  return UnknownUserError(text);
}

absl::StatusOr<std::set<std::string>> ScopesOf(const admin::ApiKeyAddRequest& request) {
  std::set<std::string> scopes;
  for (const std::string& text : request.scopes()) {
    const std::string scope = smtp::ToLowerAscii(Trimmed(text));
    if (!IsScopeName(scope)) {
      return InvalidInput("scopes", "unknown scope `{}`: expected send, events or suppressions",
                          smtp::Printable(text, 64));
    }
    scopes.insert(scope);
  }
  if (scopes.empty()) scopes.emplace(ScopeName(ApiScope::kSend));
  return scopes;
}

class ApiKeyService final : public AdminMethods<admin::ApiKeys> {
 public:
  explicit ApiKeyService(const ApiKeyServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(ApiKeyAdd, Add);
  HOLDFAST_ADMIN_METHOD(ApiKeyList, List);
  HOLDFAST_ADMIN_METHOD(ApiKeyRemove, Remove);

 private:
  absl::Status Add(const AdminCall& call, const admin::ApiKeyAddRequest& request,
                   admin::ApiKeyAddResponse* response) {
    const std::string& comment = request.comment();
    if (comment.size() > kKeyCommentBytesMax || !CheckReason(comment, /*required=*/false).ok()) {
      return InvalidInput("comment", "a comment must be one line of at most {} bytes",
                          kKeyCommentBytesMax);
    }
    HOLDFAST_ASSIGN_OR_RETURN(const std::set<std::string> scopes, ScopesOf(request));
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    HOLDFAST_ASSIGN_OR_RETURN(const record::User user, OwnerOfKeys(*records, request.user()));
    const std::string name = UserName(request.user());
    if (ApiKeyRemovals(*records, name).size() >= kApiKeysPerUserMax) {
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "user `{}` has {} keys, which is the limit; remove one first", name,
                        kApiKeysPerUserMax);
    }
    const NewApiKey made = GenerateApiKey();
    record::ApiKey key;
    key.set_user(name);
    key.set_user_added_us(user.added_us());
    key.set_sha256(made.sha256);
    for (const std::string& scope : scopes) key.add_scopes(scope);
    key.set_comment(comment);
    key.set_added_us(absl::ToUnixMicros(parts_.clock.Now()));
    const RecordEdit edit{std::string(kApiKeyKind), made.id, 0, false, key.SerializeAsString(), ""};
    HOLDFAST_RETURN_IF_ERROR(parts_.record_store.Change(
        {edit}, NoteOf(call, format("{} {}", name, made.id)), call.deadline));
    response->set_id(made.id);
    response->set_key(made.key);
    if (parts_.lacks_port()) {
      AddWarning(WithRemedy(absl::FailedPreconditionError(
                                "the key cannot be used yet, because no node serves the HTTP API"),
                            {"setup", {}, {{"api"}}}, "; run {} on each node"),
                 response);
    }
    return absl::OkStatus();
  }

  absl::Status List(const AdminCall&, const admin::ApiKeyListRequest& request,
                    admin::ApiKeyListResponse* response) const {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    const std::string& user = request.user();
    if (!user.empty()) HOLDFAST_RETURN_IF_ERROR(OwnerOfKeys(*records, user).status());
    for (const RecordRow& row : records->All(kApiKeyKind)) {
      const record::ApiKey key = ApiKeyOf(row);
      if (!user.empty() && key.user() != UserName(user)) continue;
      admin::ApiKey& shown = *response->add_keys();
      shown.set_id(row.name);
      shown.set_user(key.user());
      *shown.mutable_scopes() = key.scopes();
      shown.set_comment(key.comment());
      SetTimestamp(absl::FromUnixMicros(key.added_us()), shown.mutable_added());
      shown.set_actor(RecordStore::AuthorOf(row).actor);
    }
    const auto order = [](const admin::ApiKey* key) {
      return std::make_tuple(std::string_view(key->user()), key->added().seconds(),
                             key->added().nanos());
    };
    auto& keys = *response->mutable_keys();
    std::sort(
        keys.pointer_begin(), keys.pointer_end(),
        [&order](const admin::ApiKey* a, const admin::ApiKey* b) { return order(a) < order(b); });
    return absl::OkStatus();
  }

  absl::Status Remove(const AdminCall& call, const admin::ApiKeyRemoveRequest& request,
                      admin::ApiKeyRemoveResponse*) {
    const std::string name = UserName(request.user());
    for (const RecordEdit& edit : ApiKeyRemovals(*parts_.record_store.Current(), name)) {
      if (edit.name != request.id()) continue;
      return parts_.record_store.Change({edit}, NoteOf(call, format("{} {}", name, edit.name)),
                                        call.deadline);
    }
    // The id is not repeated, because it may be a whole key.
    return WithCliHint(MakeStatus(absl::StatusCode::kNotFound, "user `{}` has no key with this id",
                                  smtp::Printable(request.user(), 128)),
                       "; see `holdfast user key list`");
  }

  const ApiKeyServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeApiKeyService(const ApiKeyServiceParts& parts) {
  return std::make_unique<ApiKeyService>(parts);
}

std::vector<RecordEdit> ApiKeyRemovals(const RecordSnapshot& records, std::string_view user) {
  std::vector<RecordEdit> edits;
  for (const RecordRow& row : records.All(kApiKeyKind)) {
    if (ApiKeyOf(row).user() != user) continue;
    edits.push_back({row.kind, row.name, row.version, /*remove=*/true, "", ""});
  }
  return edits;
}

}  // namespace holdfast::node
