#include "ops/cli/apply/apply_plan.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "node/common/member_settings.h"
#include "ops/cli/apply/member_plan.h"

namespace holdfast::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ApplyPlanTest : public ::testing::Test {
 protected:
  ApplyPlanTest() {
    // A variable's name is its value.
    options_.read_secret = [](const config::SecretReference& reference) { return reference.env(); };
    options_.is_stored = [this](const admin::SecretCompareRequest&) { return is_stored_; };
  }

  static void Add(google::protobuf::Message& to, const std::string& text) {
    ASSERT_TRUE(google::protobuf::TextFormat::MergeFromString(text, &to));
  }

  void Populate() {
    state_.policy.set_policy_text(
        "# A brace: }\npage_login {\n  user: 'a' password_secret: 's'\n}");
    Add(state_.secrets, "secrets { name: 's' expires { seconds: 86399 } }");
    Add(state_.users,
        "users { name: 'u' rights { senders: ['@b.test', '@a.test'] limit: '5/1h' contact: 'Zoë' } "
        "}");
    Add(state_.dkim,
        "keys { domain: 'a.test' selector: 'e' algorithm: 'ed25519' } keys { domain: 'a.test' "
        "selector: 'r' }");
    Add(state_.acme, "enabled: true directory: 'https://ca.test' names { name: 'mx.a.test' }");
    Add(state_.webhooks,
        "webhooks { name: 'w' basic_auth: true settings { url: 'https://a.test' format: 'standard' "
        "user: 'u' } }");
    Add(state_.accounts, "accounts { name: 'v' role: VIEWER }");
    Add(state_.cluster, "nodes { node_id: 1 address: 'one.test:7026' } next_node_id: 4");
  }

  std::string Exported() { return ClusterFileText(EntriesOf(state_), state_.policy.policy_text()); }

  // The problems or the steps.
  std::string Plan(const std::string& text) {
    const ClusterFile file(text);
    plan_ = {file.problems(), {}, {}, {}};
    if (file.problems().empty()) plan_ = PlanApply(file, state_, diff_, options_);
    std::string lines = node::ProblemLines(plan_.problems, "f");
    for (const ApplyStep& step : plan_.steps) lines += step.place.text + ";";
    return lines;
  }

  ClusterState state_;
  admin::PolicyDiffResponse diff_;
  ApplyOptions options_;
  ApplyPlan plan_;
  absl::StatusOr<bool> is_stored_ = false;
};

TEST_F(ApplyPlanTest, AnExportChangesNothing) {
  options_.prune = options_.set_secrets = true;
  EXPECT_EQ(Plan(Exported()), "");
  Populate();
  Add(diff_, "problems { text: 'a date has passed' }");
  EXPECT_EQ(Plan(Exported()), "");
  EXPECT_THAT(plan_.membership_commands, ElementsAre());
}

TEST_F(ApplyPlanTest, AWebhookUrlIsNotExported) {
  EXPECT_THAT(Plan("webhooks { name: 'w' }"), HasSubstr("needs a url"));
  Populate();
  EXPECT_THAT(Exported(), testing::Not(HasSubstr("https://a.test")));
  ASSERT_EQ(Plan("webhooks { name: 'w' basic_auth {} }"), "change webhook w;");
  EXPECT_THAT(std::get<admin::WebhookUpdateRequest>(plan_.steps[0].request).fields(),
              ElementsAre("user"));
}

TEST_F(ApplyPlanTest, AnInvalidListenerHasItsOwnLine) {
  const ClusterFile file(
      "services { listeners { address: '127.0.0.1:1' }\nlisteners { address: 'x' } }");
  EXPECT_EQ(PlanMemberSettings(file, state_, true, false).problems.at(0).line, 2);
}

TEST_F(ApplyPlanTest, APublicListenerNeedsAPostmaster) {
  Add(state_.cluster, "nodes { node_id: 1 hostname: 'a.test' }");
  Add(state_.members, "reports { node_id: 1 }");
  const auto problems = [this](const std::string& policy) {
    const ClusterFile file(policy + "\nservices { listeners { address: '0.0.0.0:25' roles: MX } }");
    return node::ProblemLines(PlanMemberSettings(file, state_, true, false).problems, "f");
  };
  EXPECT_THAT(problems(""), AllOf(HasSubstr("f:2"), HasSubstr("postmaster_address is required")));
  EXPECT_EQ(problems("policy { postmaster_address: 'ops@a.test' }"), "");
  state_.policy.set_policy_text("postmaster_address: 'ops@a.test'");
  EXPECT_EQ(problems(""), "");
  EXPECT_THAT(problems("policy { mail_name: 'a.test' }"), HasSubstr("postmaster_address"));
}

TEST_F(ApplyPlanTest, NoTruncatedFileRemovesAnything) {
  Populate();
  options_.prune = true;
  const std::string text = Exported();
  for (size_t size = 0; size <= text.rfind("true"); ++size) {
    Plan(text.substr(0, size));
    EXPECT_TRUE(plan_.steps.empty() && !plan_.problems.empty()) << size;
  }
  EXPECT_THAT(Plan("complete: true"), HasSubstr("no settings"));
}

TEST_F(ApplyPlanTest, SpellingAndOrderAreNoDifference) {
  Populate();
  EXPECT_EQ(Plan("users { name: 'U' senders: ['*@A.test', '@b.test'] rate_limit: '5/60m' "
                 "contact: 'Zoë' } dkim { "
                 "domain: 'A.test.' }"),
            "");
  EXPECT_THAT(plan_.omitted,
              ElementsAre("webhook w", "dkim a.test/e", "acme", "secret s", "administrator v"));
}

TEST_F(ApplyPlanTest, PruningSparesWhatIsInUse) {
  Populate();
  options_.prune = true;
  EXPECT_EQ(Plan("secrets { name: 's' expires: '1970-01-01' } complete: true"),
            "remove webhook w;remove user u;remove dkim a.test/e;remove dkim a.test/r;remove "
            "acme;remove administrator v;");
  state_.dkim.mutable_keys(1)->set_state("signing");
  const std::string refused =
      Plan("webhooks { name: 'w' url: 'https://a.test' user: 'u' } complete: true");
  for (const char* const text : {"no user `u`", "a.test/r signs", "secret that the policy uses"}) {
    EXPECT_THAT(refused, HasSubstr(text));
  }
}

TEST_F(ApplyPlanTest, APolicyMayUseANewSecretWhateverTheNodesWording) {
  const std::string policy = "\npolicy { page_login { user: 'a'\n  password_secret: 's' } }";
  const std::string secret = " secrets { name: 's' value { env: 'long enough' } }";
  Add(diff_, "diff: '+' problems { line: 3 column: 3 text: 'unknown' }");
  EXPECT_EQ(Plan(policy), "f:3:3: unknown\n");
  EXPECT_EQ(Plan(policy + secret), "add secret s;change policy;");
  Add(diff_, "problems { line: 3 column: 3 text: 'another' }");
  EXPECT_EQ(Plan(policy + secret), "f:3:3: another\n");
}

TEST_F(ApplyPlanTest, AContactIsRemoved) {
  Add(state_.users, "users { name: 'u' rights { contact: 'Anna' } }");
  ASSERT_EQ(Plan("users { name: 'u' }"), "change user u;");
  EXPECT_TRUE(std::get<admin::UserChangeRequest>(plan_.steps[0].request).no_contact());
}

TEST_F(ApplyPlanTest, OnlyForceEmptiesThePolicy) {
  Populate();
  diff_.set_diff("-page_login");
  EXPECT_THAT(Plan("policy {}"), HasSubstr("f:1:1: an empty block"));
  options_.force = true;
  EXPECT_EQ(Plan("policy {}"), "change policy;");
}

TEST_F(ApplyPlanTest, SecretsAreCheckedAndSetOnlyWhenNeeded) {
  const std::string text = "users { name: 'u' password { env: 'long enough' } }";
  EXPECT_THAT(Plan("users { name: 'u' }"), HasSubstr("needs password {"));
  EXPECT_THAT(Plan("users { name: 'u' password { env: 'short' } }"), HasSubstr("8 characters"));
  EXPECT_EQ(Plan(text), "add user u;");
  Add(state_.users, "users { name: 'u' }");
  EXPECT_EQ(Plan(text), "");
  options_.set_secrets = true;
  ASSERT_EQ(Plan(text), "change user u;");
  EXPECT_THAT(plan_.steps[0].change.details(), ElementsAre("password: (new value)"));
}

TEST_F(ApplyPlanTest, ASecretIsSetUnlessItIsKnownToBeTheSame) {
  const std::string text = "users { name: 'u' password { env: 'long enough' } }";
  Add(state_.users, "users { name: 'u' }");
  EXPECT_EQ(Plan(text), "");
  EXPECT_THAT(plan_.different_secrets, ElementsAre("user u: password"));
  is_stored_ = absl::UnimplementedError("too old");
  EXPECT_EQ(Plan(text), "");
  EXPECT_THAT(plan_.different_secrets, ElementsAre());
  EXPECT_THAT(plan_.uncompared_secrets, ElementsAre("user u: password: too old"));
  options_.set_secrets = true;
  EXPECT_EQ(Plan(text), "change user u;");
  is_stored_ = true;
  EXPECT_EQ(Plan(text), "");
}

TEST_F(ApplyPlanTest, AStepKnowsWhetherItRemovesSomething) {
  Add(state_.users, "users { name: 'u' rights { networks: '::1' limit: '5/1h' } }");
  state_.policy.set_policy_text("trusted_networks: '::1'");
  diff_.set_diff("+");
  const std::pair<const char*, bool> cases[] = {
      {"users { name: 'u' networks: ['::1', '::2'] rate_limit: '6/1h' }", false},
      {"users { name: 'u' networks: '::2' rate_limit: '5/1h' }", true},
      {"users { name: 'u' networks: '::1' }", true},
      {"policy { trusted_networks: ['::2', '::1'] }", false},
      {"policy { trusted_networks: '::2' }", true},
      {"secrets { name: 's' value { env: 'x' } }", false}};
  for (const auto& [text, removes] : cases) {
    Plan(text);
    EXPECT_EQ(plan_.steps.at(0).removes, removes) << text;
  }
}

TEST_F(ApplyPlanTest, AFormerUsersWebhookIsPrunedFirstOrRefusesTheName) {
  Add(state_.webhooks, "webhooks { name: 'w' settings { format: 'standard' user: 'u' } }");
  const std::string text = "users { name: 'u' password { env: 'long enough' } } complete: true";
  EXPECT_THAT(Plan(text), HasSubstr("holdfast webhook remove w"));
  options_.prune = true;
  EXPECT_EQ(Plan(text), "remove webhook w;add user u;");
  EXPECT_THAT(Plan("webhooks { name: 'w' user: 'u' } " + text), HasSubstr("a former user"));
}

TEST_F(ApplyPlanTest, LimitsApplyToTheStateThatAStepMeets) {
  for (int i = 0; i < 32; ++i) state_.webhooks.add_webhooks()->set_name(format("w{}", i));
  for (int i = 0; i < 100; ++i) state_.acme.add_names()->set_name(format("n{}.test", i));
  for (int i = 0; i < 1000; ++i) state_.accounts.add_accounts()->set_name(format("a{}", i));
  Add(state_.acme, "enabled: true directory: 'https://ca.test'");
  EXPECT_THAT(Plan("acme { shared_names: 'new.test' }"), HasSubstr("at most 100"));
  EXPECT_THAT(Plan("administrators { name: 'new' role: 'viewer' }"), HasSubstr("1000 accounts"));
  const std::string text =
      "webhooks { name: 'new' url: 'https://a.test' format: 'mailgun' secret { env: 'x' } } "
      "complete: true";
  EXPECT_THAT(Plan(text), HasSubstr("32 webhooks"));
  options_.prune = true;
  EXPECT_THAT(Plan(text),
              testing::StartsWith("remove webhook w0;add webhook new;remove webhook w1;"));
}

TEST_F(ApplyPlanTest, AKeptUrlMustSuitTheNewSettings) {
  Add(state_.webhooks,
      "webhooks { name: 'w' settings { url: 'http://a.test' format: 'standard' allow_http: true } "
      "}");
  EXPECT_THAT(Plan("webhooks { name: 'w' }"), HasSubstr("see allow_http"));
}

TEST_F(ApplyPlanTest, AnOperatorWhoCanLogInRemains) {
  Add(state_.accounts,
      "accounts { name: 'a' role: OPERATOR password_set {} } accounts { name: 'b' role: VIEWER "
      "password_set {} } accounts { name: 'invited' role: OPERATOR }");
  const std::string demote = "administrators { name: 'a' role: 'viewer' } ";
  EXPECT_THAT(Plan(demote), HasSubstr("no operator"));
  EXPECT_EQ(Plan(demote + "administrators { name: 'b' role: 'operator' }"),
            "change administrator b;change administrator a;");
  options_.prune = true;
  EXPECT_THAT(Plan("administrators { name: 'new' role: 'operator' } complete: true"),
              HasSubstr("no operator"));
}

TEST_F(ApplyPlanTest, EachNewCaNeedsItsTermsAccepted) {
  EXPECT_THAT(Plan("acme {}"), HasSubstr("accept_terms"));
  Populate();
  EXPECT_EQ(Plan("acme {}"), "change acme;");
  EXPECT_THAT(Plan("acme { directory: 'https://other.test' }"), HasSubstr("accept_terms"));
}

TEST_F(ApplyPlanTest, MembershipBecomesCommands) {
  Add(state_.cluster, "nodes { node_id: 1 hostname: 'one.test' } next_node_id: 4");
  options_.prune = true;
  EXPECT_EQ(Plan("members { hostname: 'b.test' store_only: true } complete: true"), "");
  EXPECT_THAT(plan_.membership_commands,
              ElementsAre("holdfast cluster grow --ssh --new-node 4=b.test --store-only-node 4",
                          "holdfast cluster remove --node 1"));
}

TEST_F(ApplyPlanTest, ServicesInAnotherLayoutAreExportedOnceAndAreNoDrift) {
  Add(state_.cluster, "nodes { node_id: 1 hostname: 'a.test' }");
  state_.members.set_services("listeners { address: '127.0.0.1:25' } http_address: 'off'");
  admin::MemberReport& report = *state_.members.add_reports();
  report.set_node_id(1);
  report.set_running(node::ServicesIn(state_.members.services()));
  const ClusterFile file(Exported());
  EXPECT_FALSE(file.content().members(0).has_services());
  const MemberPlan plan = PlanMemberSettings(file, state_, false, false);
  EXPECT_TRUE(plan.steps.empty() && !plan.services);
}

TEST_F(ApplyPlanTest, AStaleConsoleUrlIsRefused) {
  Add(state_.cluster, "nodes { node_id: 1 hostname: 'a.test' }");
  admin::MemberReport& report = *state_.members.add_reports();
  report.set_node_id(1);
  report.set_running("console { address: '127.0.0.1:7443' url: 'https://a.test:7443/' }");
  const ClusterFile file(
      "services { console { address: '127.0.0.1:1' url: 'https://a.test:7443/' } }");
  EXPECT_THAT(PlanMemberSettings(file, state_, false, false).problems.at(0).text,
              HasSubstr("still has the port 7443"));
}

TEST_F(ApplyPlanTest, ANodeFileOverridesServicesUnlessItsValueWasAdopted) {
  Add(state_.cluster, "nodes { node_id: 1 hostname: 'a.test' }");
  admin::MemberReport& report = *state_.members.add_reports();
  report.set_node_id(1);
  report.set_file("ready_address: '127.0.0.1:1'");
  report.set_running(report.file());
  EXPECT_TRUE(PlanMemberSettings(ClusterFile(Exported()), state_, false, false).steps.empty());
  const ClusterFile file("services { ready_address: '127.0.0.1:2' }");
  const auto plan = [&](bool adopt) { return PlanMemberSettings(file, state_, adopt, false); };
  EXPECT_THAT(plan(false).overrides, ElementsAre("a.test: ready_address"));
  EXPECT_TRUE(plan(false).steps.empty());
  const MemberStep step = plan(true).steps.at(0);
  EXPECT_TRUE(step.restarts);
  *state_.members.add_settings() = step.after;
  EXPECT_TRUE(plan(false).overrides.empty());
  report.set_file("ready_address: '127.0.0.1:3'");
  EXPECT_THAT(plan(false).overrides, ElementsAre("a.test: ready_address"));
  for (const char* const text : {"\nservices {}", "\nservices { api { address: 'x' } }",
                                 "\nmembers { hostname: 'b.test' renamed_from: 'c.test' }"}) {
    EXPECT_EQ(PlanMemberSettings(ClusterFile(text), state_, true, false).problems.at(0).line, 2);
  }
}

}  // namespace
}  // namespace holdfast::cli
