#include "node/admin/services/restore_plan.h"

#include <gtest/gtest.h>

#include <optional>

#include "node/replication/control/control_tables.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

const absl::Time kNow = absl::FromUnixSeconds(1'800'000'000);

command::SetRecords Head() {
  command::SetRecords head;
  head.set_actor("local:anna uid=0(root)");
  head.set_verb("restore");
  head.set_stamped_us(absl::ToUnixMicros(kNow));
  return head;
}

std::string Value(const std::string& open, const std::string& sealed) {
  record::Value value;
  value.set_open(open);
  // A format, a key's name, and the rest.
  if (!sealed.empty()) value.set_sealed("\x01\xab\xcd\xef\x01" + sealed);
  return value.SerializeAsString();
}

std::string PauseUntil(absl::Time until) {
  record::Pause pause;
  pause.set_until_us(absl::ToUnixMicros(until));
  return Value(pause.SerializeAsString(), "");
}

// A control group, with the operations that an operator would perform on it.
class World {
 public:
  void Policy(const std::string& text, const std::string& actor = "local:anna") {
    command::Command command;
    command::SetPolicy& set = *command.mutable_set_policy();
    set.set_expected_version(State().CurrentPolicyVersion());
    set.set_policy_text(text);
    set.set_actor(actor);
    set.set_comment("because of " + text);
    set.set_stamped_us(1'000'000 + index_);
    EXPECT_EQ(Apply(std::move(command)), ControlVerdict::kApplied);
  }

  void Put(const std::string& kind, const std::string& name, const std::string& value,
           const std::string& actor = "local:anna") {
    command::Command command;
    command::SetRecords& set = *command.mutable_set_records();
    set.set_actor(actor);
    set.set_stamped_us(2'000'000 + index_);
    command::RecordChange& change = *set.add_changes();
    const RecordSnapshot records = Records();
    const RecordRow* const row = records.Find(kind, name);
    change.set_kind(kind);
    change.set_name(name);
    change.set_expected_version(row == nullptr ? 0 : row->version);
    change.set_value(value);
    EXPECT_EQ(Apply(std::move(command)), ControlVerdict::kApplied);
  }

  ControlVerdict Apply(command::Command command) {
    command.set_format(1);
    return State().Apply(command, ++index_).verdict;
  }

  RecordSnapshot Records() { return RecordSnapshot(State().Records()); }
  ControlState State() { return ControlState(tables_); }

  admin::Backup Backup() {
    admin::Backup backup;
    backup.set_cluster_id("old");
    for (const PolicyVersionRow& listed : State().PolicyHistory(100)) {
      const PolicyVersionRow row = *State().FindPolicy(listed.version);
      admin::BackupPolicy& policy = *backup.add_policies();
      policy.set_version(row.version);
      policy.set_applied_us(row.stamped_us);
      policy.set_actor(row.actor);
      policy.set_comment(row.comment);
      policy.set_text(row.text);
    }
    for (const RecordRow& row : State().Records()) {
      if (IsForBackup(row, kNow)) *backup.add_records() = BackupOf(row);
    }
    return backup;
  }

  RestorePlan Plan(const admin::Backup& backup, bool force = false) {
    const RecordSnapshot records = Records();
    const ClusterContent content{records, State().CurrentPolicyVersion(),
                                 [this](uint64_t version) { return State().FindPolicy(version); }};
    return PlanRestore(backup, content, force, kNow);
  }

  // Returns the number of commands needed; at most `commands_max` are applied.
  size_t Restore(const admin::Backup& backup, size_t bytes_max, size_t commands_max = 1000,
                 bool force = false) {
    const RestorePlan plan = Plan(backup, force);
    EXPECT_TRUE(force || plan.conflicts.empty()) << plan.conflicts.front();
    const auto commands = RestoreCommands(plan.changes, Head(), bytes_max);
    for (size_t i = 0; i < std::min(commands.size(), commands_max); ++i) {
      command::Command command;
      *command.mutable_set_records() = commands[i];
      EXPECT_EQ(Apply(std::move(command)), ControlVerdict::kApplied) << "command " << i;
    }
    return commands.size();
  }

 private:
  MemoryControlTables tables_;
  int64_t index_ = 0;
};

class RestorePlanTest : public ::testing::Test {
 protected:
  RestorePlanTest() {
    old_.Policy("seed", "policy_file");
    for (int i = 2; i <= 6; ++i) old_.Policy("policy " + std::to_string(i));
    old_.Put("secret", "ses", Value("", "token"));
    old_.Put("user", "billing", Value("rights", "keys"));
    old_.Put("login", "salts", Value("", "salt"));
    old_.Put("dkim", "shop.example/hf2612", Value("signing", "pem"));
    old_.Put("pause", "destination/big.example", PauseUntil(kNow + absl::Hours(1)));
    new_.Policy("another seed", "policy_file");
  }

  // Checks that the user-visible state equals the original.
  void ExpectRestored() {
    const admin::Backup was = old_.Backup();
    const admin::Backup is = new_.Backup();
    ASSERT_EQ(is.policies_size(), was.policies_size());
    for (int i = 0; i < was.policies_size(); ++i) {
      EXPECT_EQ(is.policies(i).SerializeAsString(), was.policies(i).SerializeAsString());
    }
    ASSERT_EQ(is.records_size(), was.records_size());
    for (int i = 0; i < was.records_size(); ++i) {
      admin::BackupRecord record = is.records(i);
      record::Value value;
      ASSERT_TRUE(value.ParseFromString(record.value()));
      value.clear_actor();
      value.clear_changed_us();
      record.set_value(value.SerializeAsString());
      EXPECT_EQ(record.SerializeAsString(), was.records(i).SerializeAsString());
    }
  }

  World old_;
  World new_;
};

TEST_F(RestorePlanTest, AnExpiredCertificateNeverReplacesAValidOne) {
  const auto certificate = [](int hours) {
    record::Certificate open;
    open.set_not_after_us(absl::ToUnixMicros(kNow + absl::Hours(hours)));
    return Value(open.SerializeAsString(), std::to_string(hours));
  };
  old_.Put("certificate", "renewed", certificate(-1));
  new_.Put("certificate", "renewed", certificate(1));
  old_.Put("certificate", "stale", certificate(1));
  new_.Put("certificate", "stale", certificate(-1));
  for (const bool force : {false, true}) {
    const RestorePlan plan = new_.Plan(old_.Backup(), force);
    EXPECT_TRUE(plan.conflicts.empty());
    ASSERT_EQ(plan.summary.replaced_size(), 1);
    EXPECT_EQ(plan.summary.replaced(0), "certificate stale");
  }
}

TEST_F(RestorePlanTest, ANewClusterGetsAllInOneCommand) {
  const RestorePlan plan = new_.Plan(old_.Backup());
  EXPECT_EQ(plan.summary.policy_version(), 6u);
  EXPECT_EQ(plan.summary.policies(), 6u);
  EXPECT_EQ(plan.summary.secrets() + plan.summary.users() + plan.summary.dkim_keys(), 3u);
  EXPECT_EQ(plan.summary.pauses(), 1u);
  EXPECT_EQ(new_.Restore(old_.Backup(), 1 << 20), 1u);
  ExpectRestored();
  EXPECT_EQ(new_.State().CurrentPolicyVersion(), 6u);
  EXPECT_TRUE(new_.Plan(old_.Backup()).changes.empty()) << "nothing is left to restore";
  const auto audit = new_.State().AuditTrail(0, 10);
  EXPECT_EQ(audit.back().verb, "restore");
  EXPECT_EQ(audit.size(), 2u) << "one line for all of it";
}

TEST_F(RestorePlanTest, WhereverItEndsItCanBeFinished) {
  constexpr size_t kBytesMax = 1;  // One change in each command.
  const admin::Backup backup = old_.Backup();
  const size_t commands = World().Restore(backup, kBytesMax);
  ASSERT_EQ(commands, 11u);
  for (size_t done = 0; done < commands; ++done) {
    SCOPED_TRACE(done);
    new_ = World();
    new_.Policy("another seed", "policy_file");
    new_.Restore(backup, kBytesMax, done);
    // No former version is ever in force.
    const std::string text = new_.State().FindPolicy(new_.State().CurrentPolicyVersion())->text;
    EXPECT_EQ(text, done > 5 ? "policy 6" : "another seed");
    new_.Restore(backup, kBytesMax);
    ExpectRestored();
  }
}

TEST_F(RestorePlanTest, NodesMayHaveGoneOnMeanwhile) {
  new_.Restore(old_.Backup(), 1, 4);
  new_.Put("dkim", "shop.example/hf2612", Value("missing in DNS", "pem"), "holdfastd");
  EXPECT_TRUE(new_.Plan(old_.Backup()).conflicts.empty());
  new_.Restore(old_.Backup(), 1);
  EXPECT_EQ(new_.Records().Find("dkim", "shop.example/hf2612")->value,
            Value("missing in DNS", "pem"));
}

TEST_F(RestorePlanTest, WhatTheClusterHasOfItsOwnIsInTheWay) {
  new_.Policy("mine");
  new_.Put("user", "billing", Value("rights", "other keys"));
  new_.Put("secret", "mine", Value("", "x"));
  new_.Put("domain-check", "last", Value("x", ""));
  const RestorePlan plan = new_.Plan(old_.Backup(), /*force=*/true);
  EXPECT_EQ(plan.conflicts,
            (std::vector<std::string>{"secret mine", "user billing", "policy version 2"}));
  ASSERT_EQ(plan.summary.replaced_size(), 1);
  EXPECT_EQ(plan.summary.replaced(0), "user billing");
  new_.Restore(old_.Backup(), 1 << 20, 1, /*force=*/true);
  EXPECT_EQ(SecretsKeyOf(new_.Records().Find("user", "billing")->value), "abcdef01");
  EXPECT_NE(new_.Records().Find("secret", "mine"), nullptr);
  EXPECT_EQ(new_.State().FindPolicy(6)->text, "policy 6");
  EXPECT_EQ(new_.State().FindPolicy(2)->text, "mine") << "its own history stays";
}

TEST_F(RestorePlanTest, AClusterThatIsFurtherCountsOn) {
  for (int i = 2; i <= 9; ++i) new_.Policy("mine");
  new_.Restore(old_.Backup(), 1 << 20, 1, /*force=*/true);
  const PolicyVersionRow row = *new_.State().FindPolicy(new_.State().CurrentPolicyVersion());
  EXPECT_EQ(row.version, 10u);
  EXPECT_EQ(row.text, "policy 6");
  EXPECT_EQ(row.comment, "because of policy 6; version 6 of the backup");
}

TEST_F(RestorePlanTest, ABackupHasWhatPeopleMadeAndWhatStillHolds) {
  old_.Put("pause", "destination/over.example", PauseUntil(kNow - absl::Seconds(1)));
  old_.Put("pause", "destination/self.example", PauseUntil(kNow + absl::Hours(1)), "holdfastd");
  old_.Put("domain-check", "last", Value("x", ""));
  const admin::Backup backup = old_.Backup();
  std::string names;
  for (const admin::BackupRecord& record : backup.records()) names += record.name() + " ";
  EXPECT_EQ(names, "shop.example/hf2612 salts destination/big.example ses billing ");
  const RecordSnapshot none;
  const ClusterContent empty{none, 0, [](uint64_t) { return std::nullopt; }};
  const RestorePlan later = PlanRestore(backup, empty, /*force=*/false, kNow + absl::Hours(2));
  EXPECT_EQ(later.summary.pauses(), 0u) << "it is over when the backup comes back";
}

TEST_F(RestorePlanTest, SaysWhatIsLeftToPeople) {
  admin::Backup backup = old_.Backup();
  backup.add_members()->set_hostname("mail1.example.com");
  backup.add_members()->set_hostname("mail2.example.com");
  backup.add_secrets_keys("abcdef01");
  PolicySettings policy;
  policy.public_addresses = {"192.0.2.1"};
  std::string text;
  for (const std::string& line : LeftToDo(backup, policy, {"mail2.example.com"})) text += line;
  for (const char* const part : {"SPF", "not nodes of this cluster: mail1.example.com;",
                                 "192.0.2.1", "DKIM", "secrets.key"}) {
    EXPECT_NE(text.find(part), std::string::npos) << part << " in " << text;
  }
}

}  // namespace
}  // namespace holdfast::node
