#include "ops/cli/apply/apply_plan.h"

#include <absl/strings/str_split.h>
#include <fmt/ranges.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/common/error_detail.h"
#include "node/config/stream_settings.h"
#include "node/objects/acme_checks.h"
#include "node/objects/dkim_checks.h"
#include "node/objects/secret_checks.h"
#include "node/objects/user_checks.h"
#include "node/objects/webhook_checks.h"
#include "ops/cli/apply/entry_checks.h"
#include "ops/cli/formats/config_settings.h"

namespace holdfast::cli {
namespace {

struct FieldChange {
  std::string field;
  std::string text;  // Has no secret.
  bool removes = false;
};
using Details = std::vector<FieldChange>;

// Entries by their first field.
template <typename Item>
class ByName {
 public:
  explicit ByName(const google::protobuf::RepeatedPtrField<Item>& all) {
    for (const Item& one : all) {
      items_[Item::GetReflection()->GetString(one, Item::descriptor()->field(0))] = &one;
    }
  }
  bool Has(const std::string& name) const { return items_.contains(name); }
  // An empty entry if there is none.
  const Item& operator[](const std::string& name) const {
    return Has(name) ? *items_.at(name) : Item::default_instance();
  }

 private:
  std::map<std::string, const Item*> items_;
};

// Lists are sets, and an absent field equals an empty one.
std::set<std::string> FieldValues(const google::protobuf::Message& entry,
                                  const google::protobuf::FieldDescriptor* field) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetUseUtf8StringEscaping(true);
  std::set<std::string> values;
  const bool is_list = field->is_repeated();
  for (int i = 0; i < (is_list ? entry.GetReflection()->FieldSize(entry, field) : 1); ++i) {
    std::string text;
    printer.PrintFieldValueToString(entry, field, is_list ? i : -1, &text);
    if (text != "\"\"" && text != "0") values.insert(text);
  }
  return values;
}

std::string ValuesText(const std::set<std::string>& values) {
  return values.empty() ? "(none)" : format("{}", fmt::join(values, ", "));
}

// Skips references to secrets, and the first field: the name, or ACME's `accept_terms`.
Details Differences(const google::protobuf::Message& have, const google::protobuf::Message& want) {
  Details changes;
  for (int i = 1; i < want.GetDescriptor()->field_count(); ++i) {
    const auto* const field = want.GetDescriptor()->field(i);
    if (field->message_type() != nullptr) continue;
    const std::set<std::string> before = FieldValues(have, field);
    const std::set<std::string> after = FieldValues(want, field);
    if (before == after) continue;
    // A webhook's URL may contain a token, and certificates are long.
    const bool is_hidden = field->name() == "url" || field->name() == "authority";
    changes.push_back(
        {field->name(),
         is_hidden ? "(new value)" : format("{} -> {}", ValuesText(before), ValuesText(after)),
         field->is_repeated() ? !std::ranges::includes(after, before) : after.empty()});
  }
  return changes;
}

const config::SecretReference& ReferenceAt(const google::protobuf::Message& entry,
                                           const std::string& field) {
  return static_cast<const config::SecretReference&>(
      entry.GetReflection()->GetMessage(entry, entry.GetDescriptor()->FindFieldByName(field)));
}

bool IsGiven(const config::SecretReference& reference) {
  return reference.has_file() || reference.has_env();
}

// The places where `policy` names a secret that `entries` lack.
std::vector<node::ConfigProblem> MissingSecrets(std::string_view policy,
                                                const config::ClusterFile& entries) {
  std::set<std::string> names;
  for (const config::SecretEntry& one : entries.secrets()) names.insert(one.name());
  auto problems =
      node::ReadPolicy(policy, {.in_force = true, .secrets = std::move(names)}).problems;
  std::erase_if(problems, [](const auto& one) { return one.missing_secret.empty(); });
  return problems;
}

bool LosesSettings(std::string_view before, std::string_view after) {
  return !SettingsWithout(PolicySettingsOf(before).value_or(ConfigSettings()),
                          PolicySettingsOf(after).value_or(ConfigSettings()))
              .empty();
}

bool HasNoSettings(std::string_view policy) {
  const std::optional<ConfigSettings> settings = PolicySettingsOf(policy);
  return settings && settings->empty();
}

// A string of a request can only carry UTF-8.
absl::Status CheckBasicAuthText(const std::string& text) {
  return IsUtf8(text) ? node::CheckBasicAuth(text) : absl::InvalidArgumentError("invalid UTF-8");
}

class Planner {
 public:
  Planner(const ClusterFile& file, const ClusterState& state, const ApplyOptions& options)
      : file_(file), state_(state), options_(options) {}

  ApplyPlan Plan(const admin::PolicyDiffResponse& policy_diff) {
    CheckComplete();
    if (!plan_.problems.empty()) return plan_;
    PlanEach(have_.secrets(), want_.secrets());
    if (want_.has_policy()) PlanPolicy(policy_diff);
    PlanEach(have_.users(), want_.users());
    PlanDkim();
    PlanEach(have_.webhooks(), want_.webhooks());
    PlanAdministrators();
    if (want_.has_acme()) PlanAcme(have_.acme(), want_.acme());
    PlanRemovals();
    if (!want_.members().empty()) PlanMembers();
    return plan_.problems.empty() ? std::move(plan_) : ApplyPlan{plan_.problems, {}, {}, {}};
  }

 private:
  using Block = google::protobuf::Message;
  using SecretCheck = std::function<absl::Status(const std::string&)>;

  void Problem(const Block& entry, const std::string& field, std::string text) {
    plan_.problems.push_back(file_.At(entry, field, std::move(text)));
  }

  void Check(const Block& entry, const absl::Status& status) {
    if (!status.ok()) plan_.problems.push_back(ProblemOf(file_, entry, status));
  }

  void RefuseUnlessForced(const std::string& field, std::string_view text) {
    if (!options_.force) Problem(want_, field, format("{}, or use --force", text));
  }

  void Step(const char* action, const char* kind, const std::string& name, const Block& entry,
            ApplyStep::Request request, const Details& details = {}) {
    ApplyStep& step = plan_.steps.emplace_back();
    step.request = std::move(request);
    Block& call = std::visit([](Block& one) -> Block& { return one; }, step.request);
    if (const auto* const reason = call.GetDescriptor()->FindFieldByName("reason")) {
      call.GetReflection()->SetString(&call, reason, options_.reason);
    }
    step.removes =
        std::string_view(action) == "remove" || std::ranges::any_of(details, &FieldChange::removes);
    step.change.set_action(action);
    step.change.set_kind(kind);
    step.change.set_name(name);
    for (const FieldChange& one : details) AddDetail(format("{}: {}", one.field, one.text));
    step.place = file_.At(entry, "", std::string(Trimmed(format("{} {} {}", action, kind, name))));
  }

  // Adds a line to the description of the last step.
  void AddDetail(std::string line) { plan_.steps.back().change.add_details(std::move(line)); }

  // The value that a field refers to. Adds the field to `details`.
  std::string Secret(const Block& entry, const std::string& field, const SecretCheck& check,
                     Details& details) {
    const config::SecretReference& reference = ReferenceAt(entry, field);
    details.push_back({field, "(new value)"});
    if (!IsGiven(reference)) {
      Problem(
          entry, field,
          format(R"(this change needs {0} {{ file: "PATH" }} or {0} {{ env: "NAME" }})", field));
      return "";
    }
    const absl::StatusOr<std::string> value = options_.read_secret(reference);
    Check(entry, node::AtField(field, value.ok() ? check(*value) : value.status()));
    return value.value_or("");
  }

  // Compares a secret of an existing object, and reports a difference that stays.
  bool SetsAgain(const char* kind, const Block& entry, const std::string& field) {
    if (!IsGiven(ReferenceAt(entry, field))) return false;
    const absl::StatusOr<std::string> value = options_.read_secret(ReferenceAt(entry, field));
    auto request = RequestFrom<admin::SecretCompareRequest>(entry);
    request.set_kind(kind);
    request.set_field(field);
    request.set_value(value.value_or(""));
    const absl::StatusOr<bool> same =
        value.ok() ? options_.is_stored(request) : absl::StatusOr<bool>(value.status());
    if (same.value_or(false)) return false;
    const std::string item =
        format("{}: {}", Trimmed(format("{} {}", kind, request.name())), field);
    if (!same.ok()) {
      plan_.uncompared_secrets.push_back(format("{}: {}", item, Message(same.status())));
    } else if (!options_.set_secrets) {
      plan_.different_secrets.push_back(item);
    }
    return options_.set_secrets;
  }

  void CheckComplete() {
    config::ClusterFile entries = want_;
    entries.clear_complete();
    if (entries.ByteSizeLong() == 0) {
      RefuseUnlessForced("", "the file has no settings; start from `holdfast export`");
    } else if (options_.prune && !want_.complete()) {
      RefuseUnlessForced("",
                         "the file may be truncated; for --prune, end it with `complete: true`");
    }
  }

  template <typename Entries>
  void PlanEach(const Entries& present, const Entries& wanted) {
    const ByName have(present);
    for (const auto& want : wanted) PlanEntry(have[want.name()], want, !have.Has(want.name()));
  }

  void PlanEntry(const config::SecretEntry& have, const config::SecretEntry& want, bool is_new) {
    Details details = Differences(have, want);
    if (!is_new && details.empty() && !SetsAgain("secret", want, "value")) return;
    auto request = RequestFrom<admin::SecretSetRequest>(want);
    request.set_value(Secret(want, "value", node::CheckSecretValue, details));
    if (const std::optional<absl::Time> end = EndOfDay(want.expires())) {
      Check(want, node::CheckSecretExpiry(*end, options_.now));
      request.mutable_expires()->set_seconds(absl::ToUnixSeconds(*end));
    }
    Step(is_new ? "add" : "change", "secret", want.name(), want, request, details);
  }

  void PlanPolicy(const admin::PolicyDiffResponse& diff) {
    // The policy in force may have what a new one may not, such as a date that has passed.
    if (Trimmed(policy_) == Trimmed(state_.policy.policy_text())) return;
    // The node does not know the secrets that earlier steps add, and reports each use of one.
    const ByName secrets(want_.secrets());
    std::set<std::pair<int64_t, int64_t>> uses;
    for (const node::ConfigProblem& one : MissingSecrets(file_.policy_in_place(), have_)) {
      if (secrets.Has(one.missing_secret)) uses.emplace(one.line, one.column);
    }
    for (const admin::PolicyProblem& one : diff.problems()) {
      if (uses.erase({one.line(), one.column()}) > 0) continue;
      plan_.problems.push_back(one.line() == 0 ? file_.At(want_, "policy", one.text())
                                               : node::ConfigProblem{static_cast<int>(one.line()),
                                                                     static_cast<int>(one.column()),
                                                                     one.text()});
    }
    if (diff.diff().empty()) return;
    if (diff.problems().empty() && HasNoSettings(policy_)) {
      RefuseUnlessForced("policy", "an empty block resets the whole policy; leave it out");
    }
    admin::PolicyApplyRequest request;
    request.set_policy_text(policy_);
    request.set_expected_version(diff.from_version());
    request.set_comment(options_.reason);
    Step("change", "policy", "", want_.policy(), request);
    plan_.steps.back().removes = LosesSettings(state_.policy.policy_text(), policy_);
    for (const auto line : absl::StrSplit(diff.diff(), '\n', absl::SkipEmpty()))
      AddDetail(std::string(line));
  }

  // Removals come last, except for that of a webhook which is in the way of an addition.
  bool PruneEarly(const config::WebhookEntry& webhook) {
    return options_.prune && RemoveIfOmitted(webhook);
  }

  bool RemoveIfOmitted(const config::WebhookEntry& webhook) {
    const std::string& name = webhook.name();
    if (ByName(want_.webhooks()).Has(name) || !removed_webhooks_.insert(name).second) return false;
    auto request = RequestFrom<admin::WebhookChangeRequest>(webhook);
    request.set_action("remove");
    Remove("webhook", name, request);
    --webhook_count_;
    return true;
  }

  void FreeUserName(const config::UserEntry& want) {
    for (const config::WebhookEntry& one : have_.webhooks()) {
      if (one.user() != want.name() || PruneEarly(one)) continue;
      Check(want,
            node::FormerUserError(want.name(), "a webhook", {"webhook remove", {one.name()}}));
    }
  }

  void MakeRoomFor(const config::WebhookEntry& want) {
    ++webhook_count_;
    for (const config::WebhookEntry& one : have_.webhooks()) {
      if (!node::CheckWebhookCount(webhook_count_).ok()) PruneEarly(one);
    }
    Check(want, node::CheckWebhookCount(webhook_count_));
  }

  void PlanEntry(const config::UserEntry& have, const config::UserEntry& want, bool is_new) {
    Details details = Differences(have, want);
    const admin::UserRights rights = RightsOf(want);
    if (is_new) {
      FreeUserName(want);
      auto request = RequestFrom<admin::UserAddRequest>(want);
      *request.mutable_rights() = rights;
      request.set_password(Secret(want, "password", node::CheckUserPassword, details));
      for (const admin::User& one : state_.users.users()) {
        if (one.name() == want.name())
          details.push_back({"directory", format("{} -> none", one.directory())});
      }
      return Step("add", "user", want.name(), want, request, details);
    }
    if (!details.empty()) {
      auto request = RequestFrom<admin::UserChangeRequest>(want);
      *request.mutable_rights() = rights;
      request.set_any_sender(want.senders().empty());
      request.set_any_network(want.networks().empty());
      request.set_no_contact(want.contact().empty() && !have.contact().empty());
      Step("change", "user", want.name(), want, request, std::exchange(details, {}));
    }
    if (!SetsAgain("user", want, "password")) return;
    auto request = RequestFrom<admin::UserPasswordRequest>(want);
    request.set_password(Secret(want, "password", node::CheckUserPassword, details));
    Step("change", "user", want.name(), want, request, details);
  }

  void PlanDkim() {
    const ByName have(have_.dkim());
    for (const config::DkimEntry& want : want_.dkim()) {
      const std::string& domain = want.domain();
      if (!have.Has(domain)) {
        auto request = RequestFrom<admin::DkimAddRequest>(want);
        request.clear_ed25519();
        Step("add", "dkim", domain, want, request);
      }
      if (!want.ed25519() || have[domain].ed25519()) continue;
      admin::DkimAddRequest request;
      request.set_domain(domain);
      request.set_ed25519(true);
      if (!have.Has(domain)) request.set_cname_zone(want.cname_zone());
      Check(want, node::CheckedDkimRequest(request).status());
      Step("change", "dkim", domain, want, request, {{"ed25519", "false -> true"}});
    }
  }

  void PlanAcme(config::AcmeEntry have, const config::AcmeEntry& want) {
    if (want.directory().empty()) have.clear_directory();
    if (SharesAllHostnames(want, state_)) have.set_shared_only(want.shared_only());
    Details details = Differences(have, want);
    if (have_.has_acme() && details.empty() && !SetsAgain("acme", want, "authority")) return;
    admin::AcmeEnableRequest request = EnableRequestOf(want);
    auto account = RequestFrom<record::AcmeAccount>(have);
    account.set_directory(state_.acme.directory());
    Check(want, node::EnabledAccount(account, request).status());
    if (IsGiven(want.authority())) {
      request.set_authority(Secret(want, "authority", node::CheckAuthorityPem, details));
    }
    Step(have_.has_acme() ? "change" : "add", "acme", "", want, request, details);
  }

  // An unchanged webhook may have outlived its user or stream.
  void CheckFilters(const config::WebhookEntry& want, bool changes) {
    const bool is_in_directory = std::ranges::any_of(state_.users.users(), [&](const auto& one) {
      return one.name() == want.user() && !one.directory().empty();
    });
    if (!want.user().empty() && !is_in_directory && !ByName(want_.users()).Has(want.user()) &&
        (ByName(have_.users()).Has(want.user()) ? options_.prune : changes)) {
      Problem(want, "user", format("the file has no user `{}`", want.user()));
    }
    if (want.stream().empty() || !changes) return;
    const auto policy = node::ReadPolicy(policy_, {.in_force = true});
    if (policy.ok() && node::FindStream(policy.settings, want.stream()) == nullptr) {
      Problem(want, "stream", format("the policy has no stream `{}`", want.stream()));
    }
  }

  void PlanEntry(config::WebhookEntry have, const config::WebhookEntry& want, bool is_new) {
    if (!is_new && have.url().empty() && (want.has_url() || have.allow_http())) {
      Problem(want, "url", "the node cannot read the stored URL; see `holdfast webhook list`");
      return;
    }
    if (!want.has_url()) {
      auto kept = RequestFrom<admin::WebhookSettings>(want);
      kept.set_url(have.url());
      if (is_new) Problem(want, "url", "a new webhook needs a url");
      if (have.allow_http()) Check(want, node::CheckWebhookUrl(kept));
      have.clear_url();
    }
    Details details = Differences(have, want);
    auto request = RequestFrom<admin::WebhookUpdateRequest>(want);
    CopyCommonFields(want, request.mutable_settings());
    if (have.format() != want.format() || SetsAgain("webhook", want, "secret")) {
      const auto check =
          std::bind_front(node::CheckWebhookSecret, *node::ParseWebhookFormat(want.format()));
      request.set_secret(Secret(want, "secret", check, details));
    }
    if (!want.has_basic_auth()) {
      if (have.has_basic_auth()) details.push_back({"basic_auth", "(none)", true});
    } else if (!have.has_basic_auth() || SetsAgain("webhook", want, "basic_auth")) {
      request.set_basic_auth(Secret(want, "basic_auth", CheckBasicAuthText, details));
    }
    CheckFilters(want, !details.empty());
    if (is_new) {
      MakeRoomFor(want);
      auto add = RequestFrom<admin::WebhookAddRequest>(request);
      *add.mutable_settings() = request.settings();
      return Step("add", "webhook", want.name(), want, add, details);
    }
    for (const FieldChange& one : details) request.add_fields(one.field);
    if (!details.empty()) Step("change", "webhook", want.name(), want, request, details);
  }

  // A new account cannot log in yet, and one without a password may be unable to.
  void CheckAnOperatorRemains() {
    enum Access { kNone, kWithoutPassword, kWithPassword };
    const ByName wanted(want_.administrators());
    Access before = kNone;
    Access after = kNone;
    for (const admin::Account& account : state_.accounts.accounts()) {
      const Access access = account.has_password_set() ? kWithPassword : kWithoutPassword;
      const bool is_operator = account.role() == admin::OPERATOR;
      if (is_operator) before = std::max(before, access);
      if (wanted.Has(account.name()) ? wanted[account.name()].role() == "operator"
                                     : is_operator && !options_.prune) {
        after = std::max(after, access);
      }
    }
    if (after >= before) return;
    RefuseUnlessForced("administrators",
                       "no operator could log in to the console afterwards; keep one until another "
                       "has accepted an invitation");
  }

  void PlanAdministrators() {
    CheckAnOperatorRemains();
    const ByName have(have_.administrators());
    // Operators first, so that an interrupted run leaves one.
    for (const bool operators : {true, false}) {
      for (const config::AdministratorEntry& want : want_.administrators()) {
        const admin::AccessRole role = RoleOf(want);
        const Details details = Differences(have[want.name()], want);
        if (details.empty() || operators != (role == admin::OPERATOR)) continue;
        auto change = RequestFrom<admin::AccountChangeRequest>(want);
        change.set_role(role);
        if (have.Has(want.name())) {
          Step("change", "administrator", want.name(), want, change, details);
          continue;
        }
        Check(want, node::CheckAccountCount(++account_count_));
        auto add = RequestFrom<admin::AccountAddRequest>(change);
        add.set_no_password(true);  // An invitation is a secret.
        Step("add", "administrator", want.name(), want, add, details);
        AddDetail("for an invitation: holdfast admin reset " + want.name());
      }
    }
  }

  void Remove(const char* kind, const std::string& name, ApplyStep::Request request) {
    if (options_.prune) return Step("remove", kind, name, want_, std::move(request));
    plan_.omitted.emplace_back(Trimmed(format("{} {}", kind, name)));
  }

  template <typename Entries, typename Request>
  void RemoveOmitted(const char* kind, const Entries& present, const Entries& wanted,
                     Request request) {
    const ByName want(wanted);
    for (const auto& have : present) {
      request.set_name(have.name());
      if (!want.Has(have.name())) Remove(kind, have.name(), request);
    }
  }

  void RemoveOmittedKeys() {
    const ByName want(want_.dkim());
    for (const admin::DkimKey& key : state_.dkim.keys()) {
      if (key.algorithm() == "ed25519" ? want[key.domain()].ed25519() : want.Has(key.domain())) {
        continue;
      }
      const std::string name = format("{}/{}", key.domain(), key.selector());
      if (options_.prune && key.state() == "signing") {
        RefuseUnlessForced("", format("the DKIM key {} signs mail; keep it in the file", name));
      }
      auto request = RequestFrom<admin::DkimRemoveRequest>(key);
      request.set_force(options_.force);
      Remove("dkim", name, request);
    }
  }

  void CheckPrunedSecrets() {
    const ByName have(have_.secrets());
    for (const node::ConfigProblem& problem : MissingSecrets(policy_, want_)) {
      const std::string& name = problem.missing_secret;
      if (!have.Has(name)) continue;
      Problem(want_, "policy",
              format("--prune would remove a secret that the policy uses; add "
                     "secrets {{ name: \"{}\" }}",
                     name));
    }
  }

  void PlanRemovals() {
    for (const config::WebhookEntry& one : have_.webhooks()) RemoveIfOmitted(one);
    RemoveOmitted("user", have_.users(), want_.users(), admin::UserRemoveRequest());
    RemoveOmittedKeys();
    if (have_.has_acme() && !want_.has_acme()) Remove("acme", "", admin::AcmeDisableRequest());
    if (options_.prune) CheckPrunedSecrets();
    RemoveOmitted("secret", have_.secrets(), want_.secrets(), admin::SecretRemoveRequest());
    RemoveOmitted("administrator", have_.administrators(), want_.administrators(),
                  admin::AccountRemoveRequest());
  }

  void PlanMembers() {
    std::set<std::string> known;
    for (const config::MemberEntry& member : have_.members()) known.insert(member.hostname());
    std::string grow;
    uint64_t id = state_.cluster.next_node_id();
    for (const config::MemberEntry& member : want_.members()) {
      if (!known.insert(member.hostname()).second || !member.renamed_from().empty()) continue;
      grow += format(" --new-node {}={}", id, member.hostname());
      if (!member.peer_address().empty()) grow += ",peer=" + member.peer_address();
      for (const std::string& source : member.source_addresses()) grow += ",source=" + source;
      if (member.store_only()) grow += format(" --store-only-node {}", id);
      ++id;
    }
    if (!grow.empty() && have_.members_size() == 1 && state_.cluster.nodes(0).address().empty()) {
      const std::string own = ByName(want_.members())[have_.members(0).hostname()].peer_address();
      if (!own.empty()) grow = " --peer-address " + own + grow;
    }
    if (!grow.empty()) plan_.membership_commands.push_back("holdfast cluster grow --ssh" + grow);
    for (const admin::ClusterNode& member : state_.cluster.nodes()) {
      if (ByName(want_.members()).Has(MemberHostname(member)) ||
          std::ranges::contains(want_.members(), MemberHostname(member),
                                &config::MemberEntry::renamed_from))
        continue;
      if (options_.prune) {
        plan_.membership_commands.push_back(
            format("holdfast cluster remove --node {}", member.node_id()));
      } else {
        plan_.omitted.push_back("member " + MemberHostname(member));
      }
    }
  }

  const ClusterFile& file_;
  const ClusterState& state_;
  const ApplyOptions& options_;
  const config::ClusterFile& want_ = file_.content();
  const config::ClusterFile have_ = EntriesOf(state_);
  // The one that is in force afterwards.
  const std::string policy_ = want_.has_policy() ? file_.PolicyText() : state_.policy.policy_text();
  // After the steps so far.
  size_t webhook_count_ = have_.webhooks_size();
  size_t account_count_ = have_.administrators_size();
  std::set<std::string> removed_webhooks_;
  ApplyPlan plan_;
};

}  // namespace

ApplyPlan PlanApply(const ClusterFile& file, const ClusterState& state,
                    const admin::PolicyDiffResponse& policy_diff, const ApplyOptions& options) {
  return Planner(file, state, options).Plan(policy_diff);
}

}  // namespace holdfast::cli
