#include "node/admin/services/user_service.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/services/api_key_service.h"
#include "node/bulk/expansion/user_mailings.h"
#include "node/bulk/templates/template_store.h"
#include "node/common/error_detail.h"
#include "node/http/webhooks/webhook_records.h"
#include "node/objects/user_checks.h"
#include "node/replication/control/feature_level.h"
#include "node/security/auth/imported_password.h"
#include "node/security/auth/logins.h"
#include "node/security/auth/password.h"
#include "node/security/auth/user_keys.h"
#include "node/security/auth/users.h"
#include "proto/record.pb.h"
#include "proto/users.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kKeepOldSecondsMax = uint64_t{90} * 24 * 3600;
constexpr size_t kSaltsBytes = 32;
constexpr int kImportedUsersMax = 200;

void FillLimits(const SendLimits& limits, admin::UserRights* rights) {
  if (limits.recipients)
    rights->set_limit(SendLimitText(limits.recipients->count, limits.recipients->per));
  if (limits.message_bytes_max > 0) rights->set_message_bytes_max(limits.message_bytes_max);
  if (limits.connections_max > 0) rights->set_connections_max(limits.connections_max);
}

void FillRights(const record::User& user, admin::UserRights* rights) {
  FillLimits(LimitsOf(user), rights);
  *rights->mutable_senders() = user.senders();
  *rights->mutable_networks() = user.networks();
  rights->set_contact(user.contact());
}

// A decrypted user record, ready to be written back.
struct OpenUser {
  RecordEdit edit;
  record::User user;
  record::UserKeys keys;
};

absl::Status OwnedByDirectory(std::string_view field, const OpenUser& open) {
  const absl::Status owned =
      absl::FailedPreconditionError(format("the directory `{}` has the {} of {}; change that there",
                                           open.user.directory(), field, open.edit.name));
  return WithRemedy(AtField(field, owned), {"user add", {open.edit.name}},
                    ", or replace it by a local user with {}");
}

// This node's replicas may lack a mailing or webhook that another node has accepted.
absl::Status AwaitUserMail(const UserServiceParts& parts, const AdminCall& call) {
  constexpr absl::Duration kWaitMax = absl::Seconds(15);
  std::vector<GroupId> groups;
  for (uint32_t group = 0; group <= parts.queue_groups; ++group) groups.emplace_back(group);
  const std::vector<LateGroup> late =
      parts.fresh.Wait(groups, std::min(kWaitMax, (call.deadline - parts.clock.Now()) * 3 / 4));
  if (late.empty()) return absl::OkStatus();
  return MakeStatus(
      absl::StatusCode::kUnavailable,
      "nothing was changed: the mailings and webhooks of this name cannot be checked, because "
      "group {} is not available ({}); try again, or use another node",
      late.front().group.value(), late.front().reason);
}

// A former user's webhook would get the new user's events, and the new user would see the messages
// that a former user's mailing has yet to create.
absl::Status CheckFormerUser(const UserServiceParts& parts, const std::string& name) {
  const std::shared_ptr<const RecordSnapshot> records = parts.record_store.Current();
  for (const RecordRow& row : records->All(kWebhookKind)) {
    if (WebhookOf(row).settings().user() != name) continue;
    return FormerUserError(name, "a webhook", {"webhook remove", {row.name}});
  }
  HOLDFAST_ASSIGN_OR_RETURN(const auto mailings,
                            OpenMailingsOf(parts.groups, parts.queue_groups, name));
  for (const queue::MailingStatus& one : mailings) {
    if (!HasUnexpandedMail(one)) continue;
    return FormerUserError(name, "a mailing that is not sent",
                           {"mailing cancel", {one.definition.id()}});
  }
  return absl::OkStatus();
}

class UserService final : public AdminMethods<admin::Users> {
 public:
  explicit UserService(const UserServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(UserAdd, Add);
  HOLDFAST_ADMIN_METHOD(UserImport, Import);
  HOLDFAST_ADMIN_METHOD(UserChange, Change);
  HOLDFAST_ADMIN_METHOD(UserPassword, ChangePassword);
  HOLDFAST_ADMIN_METHOD(UserList, List);
  HOLDFAST_ADMIN_METHOD(UserRemove, Remove);
  HOLDFAST_ADMIN_METHOD(UserStop, Suspend);
  HOLDFAST_ADMIN_METHOD(UserStart, Resume);

 private:
  absl::Status Suspend(const AdminCall& call, const admin::UserStopRequest& request,
                       admin::UserStopResponse*) {
    return SetStopped(call, request.name(), /*stopped=*/true);
  }

  absl::Status Resume(const AdminCall& call, const admin::UserStartRequest& request,
                      admin::UserStartResponse*) {
    return SetStopped(call, request.name(), /*stopped=*/false);
  }

  absl::StatusOr<OpenUser> Open(const std::string& text) const;
  absl::Status Write(const AdminCall& call, OpenUser open, std::vector<RecordEdit> others = {});

  absl::Status Add(const AdminCall& call, const admin::UserAddRequest& request,
                   admin::UserAddResponse* response);
  // Adds what a first user needs to `edits`, and to `response` a warning if it cannot log in.
  template <typename Response>
  void PrepareLogins(std::vector<RecordEdit>* edits, Response* response) const;
  absl::StatusOr<OpenUser> NewUser(const std::string& name, const admin::UserRights& rights) const;
  absl::Status Import(const AdminCall& call, const admin::UserImportRequest& request,
                      admin::UserImportResponse* response);
  absl::StatusOr<RecordEdit> ImportOne(const admin::ImportedUser& one, admin::UserRights rights,
                                       admin::UserImportResult* result) const;
  absl::Status Change(const AdminCall& call, const admin::UserChangeRequest& request,
                      admin::UserChangeResponse* response);
  absl::Status ChangePassword(const AdminCall& call, const admin::UserPasswordRequest& request,
                              admin::UserPasswordResponse*);
  absl::Status List(const AdminCall&, const admin::UserListRequest& request,
                    admin::UserListResponse* response) const;
  void FillUse(const SenderIdentity& sender, admin::User* shown) const;
  void FillPassword(const RecordRow& row, const record::User& user, admin::User* shown) const;
  void ListClients(admin::UserListResponse* response) const;
  absl::Status Remove(const AdminCall& call, const admin::UserRemoveRequest& request,
                      admin::UserRemoveResponse*);
  absl::Status SetStopped(const AdminCall& call, const std::string& text, bool stopped);

  const UserServiceParts parts_;
};

absl::StatusOr<OpenUser> UserService::Open(const std::string& text) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string name, CheckedUserName(text));
  const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
  const RecordRow* const row = records->Find(kUserKind, name);
  const std::optional<record::User> user = FindUser(*records, name);
  if (row == nullptr || !user) {
    return UnknownUserError(name);
  }
  OpenUser open;
  open.edit = {std::string(kUserKind), name, row->version, false, "", ""};
  open.user = *user;
  if (!user->directory().empty()) return open;
  HOLDFAST_ASSIGN_OR_RETURN(const std::string secret, parts_.record_store.Secret(*row));
  if (!open.keys.ParseFromString(secret)) return absl::DataLossError("the user's keys are damaged");
  return open;
}

absl::Status UserService::Write(const AdminCall& call, OpenUser open,
                                std::vector<RecordEdit> others) {
  const std::string name = open.edit.name;
  open.edit.open = open.user.SerializeAsString();
  open.edit.secret = open.keys.SerializeAsString();
  others.push_back(std::move(open.edit));
  return parts_.record_store.Change(others, NoteOf(call, name), call.deadline);
}

template <typename Response>
void UserService::PrepareLogins(std::vector<RecordEdit>* edits, Response* response) const {
  RecordEdit salts = parts_.record_store.EditOf(kSaltsKind, kSaltsName);
  if (salts.expected_version == 0) {
    salts.secret = RandomBytes(kSaltsBytes);
    edits->push_back(std::move(salts));
  }
  if (!parts_.lacks_port()) return;
  const absl::Status unusable = absl::FailedPreconditionError(
      "the password cannot be used yet, because no node has a listener with `roles: SUBMISSION`");
  AddWarning(WithRemedy(unusable, {"setup", {}, {{"submission"}}}, "; run {} on each node"),
             response);
}

// Without a password, and for a name that no record has. Call AwaitUserMail() first.
absl::StatusOr<OpenUser> UserService::NewUser(const std::string& name,
                                              const admin::UserRights& rights) const {
  OpenUser open;
  open.edit = {std::string(kUserKind), name, 0, false, "", ""};
  HOLDFAST_RETURN_IF_ERROR(CheckFormerUser(parts_, name));
  HOLDFAST_RETURN_IF_ERROR(TakeRights(rights, &open.user));
  open.user.set_added_us(absl::ToUnixMicros(parts_.clock.Now()));
  open.user.set_own_ids(true);
  return open;
}

absl::Status UserService::Add(const AdminCall& call, const admin::UserAddRequest& request,
                              admin::UserAddResponse* response) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string name, CheckedUserName(request.name()));
  const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
  const RecordRow* const former = records->Find(kUserKind, name);
  const std::string directory = FindUser(*records, name).value_or(record::User()).directory();
  if (former != nullptr && directory.empty()) {
    return WithCliHint(
        AtField("name", absl::AlreadyExistsError(format("user `{}` already exists", name))),
        format("; use `holdfast user change {0}` for its permissions, or `holdfast user passwd "
               "{0}` for its password",
               name));
  }
  HOLDFAST_RETURN_IF_ERROR(AwaitUserMail(parts_, call));
  HOLDFAST_ASSIGN_OR_RETURN(OpenUser open, NewUser(name, request.rights()));
  HOLDFAST_RETURN_IF_ERROR(CheckUserPassword(request.password()));
  HOLDFAST_RETURN_IF_ERROR(
      SetPassword(request.password(), parts_.clock.Now(), absl::ZeroDuration(), &open.keys));
  std::vector<RecordEdit> others;
  // The directory's user may be another person, so nothing of it is inherited.
  if (former != nullptr) {
    open.edit.expected_version = former->version;
    others = ApiKeyRemovals(*records, name);
    AddWarning(
        MakeStatus(absl::StatusCode::kAlreadyExists,
                   "{} replaces the user of that name from the directory `{}`", name, directory),
        response);
  }
  PrepareLogins(&others, response);
  HOLDFAST_RETURN_IF_ERROR(Write(call, std::move(open), std::move(others)));
  if (former != nullptr)
    DropTemplates(parts_.tables, UserIdScope(*records, name), call.deadline).IgnoreError();
  return absl::OkStatus();
}

// kAlreadyExists: the name is taken.
absl::StatusOr<RecordEdit> UserService::ImportOne(const admin::ImportedUser& one,
                                                  admin::UserRights rights,
                                                  admin::UserImportResult* result) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string name, CheckedUserName(one.name()));
  result->set_name(name);
  if (const auto present = FindUser(*parts_.record_store.Current(), name)) {
    const bool is_local = present->directory().empty();
    return absl::AlreadyExistsError(
        is_local ? "it exists already"
                 : format("it exists already, from the directory `{}`", present->directory()));
  }
  if (!one.senders().empty()) *rights.mutable_senders() = one.senders();
  if (!one.networks().empty()) *rights.mutable_networks() = one.networks();
  HOLDFAST_ASSIGN_OR_RETURN(OpenUser open, NewUser(name, rights));
  HOLDFAST_RETURN_IF_ERROR(
      ImportPassword(one.password(), parts_.clock.Now(), &open.user, &open.keys));
  open.edit.open = open.user.SerializeAsString();
  open.edit.secret = open.keys.SerializeAsString();
  return open.edit;
}

absl::Status UserService::Import(const AdminCall& call, const admin::UserImportRequest& request,
                                 admin::UserImportResponse* response) {
  if (request.users_size() > kImportedUsersMax)
    return InvalidInput("users", "a request can have at most {} users", kImportedUsersMax);
  record::User checked;
  HOLDFAST_RETURN_IF_ERROR(TakeRights(request.rights(), &checked));
  HOLDFAST_RETURN_IF_ERROR(AwaitUserMail(parts_, call));
  std::vector<RecordEdit> edits;
  std::set<std::string> names;
  for (const admin::ImportedUser& one : request.users()) {
    admin::UserImportResult& result = *response->add_results();
    absl::StatusOr<RecordEdit> edit = ImportOne(one, request.rights(), &result);
    if (edit.ok() && !names.insert(edit->name).second)
      edit = absl::InvalidArgumentError("the request has this name twice");
    result.set_detail(std::string(Message(edit.status())));
    if (absl::IsAlreadyExists(edit.status())) result.set_outcome(admin::UserImportResult::EXISTS);
    if (!edit.ok()) continue;
    result.set_outcome(admin::UserImportResult::ADDED);
    edits.push_back(*std::move(edit));
  }
  if (edits.empty()) return absl::OkStatus();
  const std::string first = edits.front().name;
  const std::string detail =
      names.size() == 1 ? first : format("{} and {} more", first, names.size() - 1);
  PrepareLogins(&edits, response);
  if (request.dry_run()) return absl::OkStatus();
  return parts_.record_store.Change(edits, NoteOf(call, detail), call.deadline);
}

absl::Status UserService::Change(const AdminCall& call, const admin::UserChangeRequest& request,
                                 admin::UserChangeResponse* response) {
  HOLDFAST_ASSIGN_OR_RETURN(OpenUser open, Open(request.name()));
  const admin::UserRights& rights = request.rights();
  if (rights.ByteSizeLong() == 0 && !request.any_sender() && !request.any_network() &&
      !request.no_contact()) {
    return absl::InvalidArgumentError(
        "nothing to change: give senders, networks, limits or a contact");
  }
  if ((request.any_sender() && !rights.senders().empty()) ||
      (request.any_network() && !rights.networks().empty())) {
    return absl::InvalidArgumentError(
        "cannot both allow any sender or network and list specific ones");
  }
  if (!open.user.directory().empty() && (request.any_sender() || !rights.senders().empty()))
    return OwnedByDirectory("senders", open);
  if (request.any_sender()) open.user.clear_senders();
  if (request.any_network()) open.user.clear_networks();
  if (request.no_contact()) open.user.clear_contact();
  HOLDFAST_RETURN_IF_ERROR(TakeRights(rights, &open.user));
  FillRights(open.user, response->mutable_rights());
  return Write(call, std::move(open));
}

absl::Status UserService::ChangePassword(const AdminCall& call,
                                         const admin::UserPasswordRequest& request,
                                         admin::UserPasswordResponse*) {
  if (request.keep_old_seconds() > kKeepOldSecondsMax) {
    return InvalidInput("keep_old_seconds", "old passwords can be kept for at most 90 days");
  }
  HOLDFAST_ASSIGN_OR_RETURN(OpenUser open, Open(request.name()));
  if (!open.user.directory().empty()) return OwnedByDirectory("password", open);
  if (!open.user.imported_scheme().empty() && request.keep_old_seconds() > 0) {
    return InvalidInput("keep_old_seconds",
                        "an imported password can be kept only after a login has converted it");
  }
  open.user.clear_imported_scheme();
  open.keys.clear_imported_hash();
  HOLDFAST_RETURN_IF_ERROR(CheckUserPassword(request.password()));
  HOLDFAST_RETURN_IF_ERROR(
      SetPassword(request.password(), parts_.clock.Now(),
                  absl::Seconds(static_cast<int64_t>(request.keep_old_seconds())), &open.keys));
  return Write(call, std::move(open));
}

void UserService::FillUse(const SenderIdentity& sender, admin::User* shown) const {
  const SenderRateLimiter::Use use = parts_.rates.UseOf(sender);
  shown->set_recipients_used(use.recipients);
  shown->set_connections_open(use.connections);
}

void UserService::FillPassword(const RecordRow& row, const record::User& user,
                               admin::User* shown) const {
  if (!user.directory().empty()) {
    shown->set_password_kind(admin::User::DIRECTORY);
    shown->set_directory(user.directory());
    shown->set_directory_dn(user.directory_dn());
    shown->set_absent_from_directory(user.absent_from_directory());
    const absl::Status found = LoginDirectoryOf(user, parts_.policy.Current()->settings()).status();
    shown->set_problem(std::string(Message(found)));
    return;
  }
  if (!user.imported_scheme().empty()) shown->set_password_kind(admin::User::IMPORTED);
  shown->set_imported_scheme(user.imported_scheme());
  const absl::StatusOr<std::string> secret = parts_.record_store.Secret(row);
  shown->set_problem(std::string(Message(secret.status())));
  record::UserKeys keys;
  if (!secret.ok() || !keys.ParseFromString(*secret)) return;
  DropEndedPasswords(parts_.clock.Now(), &keys);
  int64_t ends_us = 0;
  for (const record::PasswordKeys& one : keys.passwords()) {
    ends_us = std::max(ends_us, one.ends_us());
    if (one.ends_us() != 0) continue;
    SetTimestamp(absl::FromUnixMicros(one.set_us()), shown->mutable_password_set());
  }
  if (ends_us != 0) SetTimestamp(absl::FromUnixMicros(ends_us), shown->mutable_old_password_ends());
}

void UserService::ListClients(admin::UserListResponse* response) const {
  for (const ClientSettings& client : parts_.policy.Current()->settings().clients) {
    if (client.limits == SendLimits()) continue;
    admin::User& shown = *response->add_clients();
    shown.set_name(client.name);
    for (const std::string& sender : client.senders) shown.mutable_rights()->add_senders(sender);
    for (const Network& network : client.networks) {
      shown.mutable_rights()->add_networks(network.ToString());
    }
    FillLimits(client.limits, shown.mutable_rights());
    FillUse(IdentityOf(client), &shown);
  }
}

absl::Status UserService::List(const AdminCall&, const admin::UserListRequest& request,
                               admin::UserListResponse* response) const {
  std::string only;
  if (!request.name().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(only, CheckedUserName(request.name()));
  }
  const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
  for (const RecordRow& row : records->All(kUserKind)) {
    if (!only.empty() && row.name != only) continue;
    const record::User user = FindUser(*records, row.name).value_or(record::User());
    admin::User& shown = *response->add_users();
    shown.set_name(row.name);
    FillRights(user, shown.mutable_rights());
    FillUse(IdentityOf(row.name, user), &shown);
    SetTimestamp(absl::FromUnixMicros(user.added_us()), shown.mutable_added());
    const RecordAuthor author = RecordStore::AuthorOf(row);
    SetTimestamp(author.changed, shown.mutable_changed());
    shown.set_actor(author.actor);
    if (user.stopped()) {
      shown.set_stopped(true);
      shown.set_stopped_reason(user.stopped_reason());
      SetTimestamp(absl::FromUnixMicros(user.stopped_us()), shown.mutable_stopped_at());
    }
    FillPassword(row, user, &shown);
  }
  if (only.empty()) ListClients(response);
  if (!only.empty() && response->users().empty()) {
    return UnknownUserError(only);
  }
  return absl::OkStatus();
}

absl::Status UserService::Remove(const AdminCall& call, const admin::UserRemoveRequest& request,
                                 admin::UserRemoveResponse*) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string name, CheckedUserName(request.name()));
  RecordEdit edit = parts_.record_store.EditOf(kUserKind, name);
  if (edit.expected_version == 0) {
    return UnknownUserError(name);
  }
  // Without the record, nothing else would keep a suspended user's mailings from starting.
  if (FindUser(*parts_.record_store.Current(), name).value_or(record::User()).stopped()) {
    HOLDFAST_RETURN_IF_ERROR(AwaitUserMail(parts_, call));
    UserMailingAction hold;
    hold.verb = command::ChangeMailing::PAUSE;
    hold.user = name;
    hold.actor = call.actor;
    hold.reason = "the user was removed while paused";
    HOLDFAST_RETURN_IF_ERROR(
        ActOnUserMailings(parts_.groups, parts_.queue_groups, parts_.clock, hold, call.deadline)
            .status());
  }
  edit.remove = true;
  std::vector<RecordEdit> edits = ApiKeyRemovals(*parts_.record_store.Current(), name);
  edits.push_back(std::move(edit));
  const std::string id_scope = UserIdScope(*parts_.record_store.Current(), name);
  HOLDFAST_RETURN_IF_ERROR(parts_.record_store.Change(edits, NoteOf(call, name), call.deadline));
  // If this fails, the templates only take space: no later user has this scope.
  DropTemplates(parts_.tables, id_scope, call.deadline).IgnoreError();
  return absl::OkStatus();
}

absl::Status UserService::SetStopped(const AdminCall& call, const std::string& text, bool stopped) {
  HOLDFAST_ASSIGN_OR_RETURN(OpenUser open, Open(text));
  if (open.user.absent_from_directory() && !stopped) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "{} cannot be resumed, because the directory `{}` does not list it",
                      open.edit.name, open.user.directory());
  }
  open.user.set_stays_stopped(open.user.absent_from_directory());
  open.user.set_stopped(stopped);
  open.user.set_stopped_by_itself(false);
  open.user.set_stopped_reason(stopped ? call.reason : "");
  open.user.set_stopped_us(stopped ? absl::ToUnixMicros(parts_.clock.Now()) : 0);
  return Write(call, std::move(open));
}

}  // namespace

std::unique_ptr<grpc::Service> MakeUserService(const UserServiceParts& parts) {
  return std::make_unique<UserService>(parts);
}

}  // namespace holdfast::node
