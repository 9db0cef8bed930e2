// The node must accept the node files and policies written by `holdfast setup` and `holdfast
// cluster grow`, without warnings.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/config/config_reader.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/setup_plan.h"

namespace holdfast {
namespace {

// Omits problems about files that exist only on a real machine.
std::string ProblemsOf(const node::ConfigResult<node::NodeSettings>& node) {
  std::vector<node::ConfigProblem> rest = node.problems;
  std::erase_if(rest, [](const node::ConfigProblem& one) {
    return one.text.find("No such file or directory") != std::string::npos;
  });
  return node::ProblemLines(rest, "node");
}

cli::SetupAnswers Answers(const std::string& role) {
  cli::SetupAnswers answers;
  answers.role = role;
  answers.hostname = "relay.example.com";
  answers.postmaster = "ops@example.com";
  // Only root may create the default, and Bazel's directory can be too long for the admin socket.
  answers.data_dir = "/tmp/holdfast-written-files";
  return answers;
}

void ExpectBothRead(const cli::SetupAnswers& answers) {
  const auto node = node::ReadNodeConfig(cli::Signed(cli::NodeFileText(answers)), {});
  EXPECT_EQ(ProblemsOf(node), "");
  EXPECT_EQ(node::ProblemLines(node.warnings, "node"), "");
  const auto policy = node::ReadPolicy(cli::Signed(cli::PolicyText(answers)));
  EXPECT_EQ(policy.ProblemText("policy"), "");
  EXPECT_EQ(node::ProblemLines(policy.warnings, "policy"), "");
  EXPECT_TRUE(policy.settings.root_to_postmaster);
}

TEST(WrittenFilesTest, EachRoleHasFilesThatTheNodeReads) {
  for (const char* const role : {"smarthost", "backup-mx", "bulk"}) {
    SCOPED_TRACE(role);
    cli::SetupAnswers answers = Answers(role);
    if (answers.role == "backup-mx") answers.domains = {"example.com", "example.org"};
    ExpectBothRead(answers);
    answers.trusted = {"192.0.2.0/24", "2001:db8::/32"};
    answers.next_hop = "smtp.example.net:587";
    ExpectBothRead(answers);
  }
}

TEST(WrittenFilesTest, ANewNodesFileIsRead) {
  const cli::NewNode one{1, "relay.example.com"};
  const std::string first =
      cli::WithClustering(cli::NodeFileText(Answers("bulk")), one, "/etc/holdfast", 7027);
  const auto grown = node::ReadNodeConfig(first, {});
  EXPECT_EQ(ProblemsOf(grown), "");
  const auto file = cli::NodeFileLike(first, {2, "relay2.example.com"}, {one}, "/etc/holdfast");
  ASSERT_TRUE(file.ok()) << file.status();
  const auto fresh = node::ReadNodeConfig(*file, {});
  EXPECT_EQ(ProblemsOf(fresh), "");
  EXPECT_EQ(node::ProblemLines(fresh.warnings, "node"), "");
  ASSERT_TRUE(fresh.settings.cluster.has_value());
  EXPECT_TRUE(fresh.settings.admin.tcp.has_value());
  EXPECT_TRUE(fresh.settings.cluster->join);
  EXPECT_EQ(fresh.settings.hostname, "relay2.example.com");
}

}  // namespace
}  // namespace holdfast
