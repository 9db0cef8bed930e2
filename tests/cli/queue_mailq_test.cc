// `queue list --format postfix` against a service that lists no pending recipients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "node/admin/core/admin_service.h"
#include "ops/cli/commands/cli.h"
#include "tests/testing/admin/fake_admin.h"

namespace holdfast {
namespace {

TEST(QueueMailqTest, HasOmittedRecipientsAndNoTotalOfASelection) {
  std::string directory = "/tmp/holdfast-cliXXXXXX";
  ASSERT_NE(mkdtemp(directory.data()), nullptr);
  node::AdminSettings settings;
  settings.socket = directory + "/admin.sock";
  testing::FakeAdmin backend;
  backend.AddMessage("01AAAAAAAAAAAA10", "", "x@b.example", admin::DEFERRED);
  const auto service = node::AdminService::Start(settings, {&backend});
  const auto list = [&](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(),
                     {"--socket", settings.socket, "queue", "list", "--format", "postfix"});
    std::stringstream in, out, err;
    const int code = cli::RunCli(arguments, {in, out, err});
    return out.str() + "exit " + std::to_string(code);
  };
  EXPECT_THAT(list({}), ::testing::EndsWith("(451 4.7.1 try later)\n" + std::string(47, ' ') +
                                            "x@b.example\n\n-- 2 Kbytes in 1 Request.\nexit 0"));
  EXPECT_EQ(list({"--state", "held"}), "exit 0");
  EXPECT_EQ(list({"--limit", "1"}), "exit 2");
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace holdfast
