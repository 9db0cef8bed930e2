// Tests `holdfast node restart` with a fake systemctl that only records its calls.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <sstream>

#include "base/status.h"
#include "node/admin/core/admin_service.h"
#include "ops/cli/commands/cli.h"
#include "tests/testing/admin/fake_admin.h"

namespace holdfast {
namespace {

class NodeRestartTest : public ::testing::Test {
 protected:
  NodeRestartTest() {
    // Below /tmp: a socket's path may have 107 characters only.
    directory_ = "/tmp/holdfast-cliXXXXXX";
    EXPECT_NE(mkdtemp(directory_.data()), nullptr);
    settings_.socket = directory_ + "/admin.sock";
    auto service = node::AdminService::Start(settings_, {&backend_});
    EXPECT_TRUE(service.ok()) << Message(service.status());
    service_ = *std::move(service);
    setenv("PATH", (directory_ + ":/usr/bin:/bin").c_str(), 1);
    SystemctlEndsWith(0);
  }
  ~NodeRestartTest() override {
    service_.reset();
    EXPECT_EQ(std::system(("rm -rf '" + directory_ + "'").c_str()), 0);
  }

  void SystemctlEndsWith(int code) {
    const std::string path = directory_ + "/systemctl";
    std::ofstream(path) << "#!/bin/sh\necho \"$@\" >>'" << directory_ << "/asked'\nexit " << code
                        << "\n";
    EXPECT_EQ(chmod(path.c_str(), 0700), 0);
  }

  std::string Asked() const {
    std::ifstream file(directory_ + "/asked");
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  }

  int Restart(const std::vector<std::string>& options = {}) {
    std::vector<std::string> arguments = {"--socket", settings_.socket, "node", "restart"};
    arguments.insert(arguments.end(), options.begin(), options.end());
    std::istringstream in;
    std::ostringstream out;
    std::ostringstream err;
    const int code = cli::RunCli(arguments, {in, out, err});
    out_ = out.str();
    err_ = err.str();
    return code;
  }

  std::vector<std::string> Verbs() const {
    std::vector<std::string> verbs;
    for (const auto& call : backend_.calls()) verbs.push_back(call.verb);
    return verbs;
  }

  std::string directory_;
  node::AdminSettings settings_;
  testing::FakeAdmin backend_;
  std::unique_ptr<node::AdminService> service_;
  std::string out_;
  std::string err_;
};

TEST_F(NodeRestartTest, DrainsAndRestartsAndLooksWhetherAllAreTogether) {
  backend_.LetOtherNodeCome();
  EXPECT_EQ(Restart(), 0) << err_;
  EXPECT_EQ(out_, "restarted: node 1 (mail.example.com) runs version 1.2.3 and accepts mail\n");
  EXPECT_EQ(Asked(), "restart holdfastd\n");
  EXPECT_EQ(Verbs(), (std::vector<std::string>{"cluster status", "node drain", "cluster status",
                                               "cluster status", "status", "cluster status"}));
}

TEST_F(NodeRestartTest, AnEmptyNameIsNotTheLocalNode) {
  backend_.LetOtherNodeCome();
  EXPECT_EQ(Restart({"--node", ""}), 2);
  EXPECT_TRUE(Verbs().empty());
}

TEST_F(NodeRestartTest, TouchesNothingWhileAnotherNodeIsAway) {
  EXPECT_EQ(Restart(), 1);
  EXPECT_EQ(err_,
            "holdfast: not restarted, because the cluster is degraded: node 2 is unreachable\n");
  EXPECT_EQ(Asked(), "");
  EXPECT_EQ(Verbs(), std::vector<std::string>(2, "cluster status"));
}

TEST_F(NodeRestartTest, RefusesTheNodeFileOfAnotherNode) {
  backend_.LetOtherNodeCome();
  std::ofstream(directory_ + "/holdfastd") << "#!/bin/sh\n";  // Its --check passes.
  ASSERT_EQ(chmod((directory_ + "/holdfastd").c_str(), 0700), 0);
  std::ofstream(directory_ + "/node.textproto") << "node_id: 4\n";
  EXPECT_EQ(Restart({"--config", directory_ + "/node.textproto"}), 1);
  EXPECT_NE(err_.find("is the node file of node 4, but node 1 (mail1.example.com) answers"),
            std::string::npos)
      << err_;
  EXPECT_EQ(Asked(), "");
  EXPECT_EQ(Verbs(), std::vector<std::string>(2, "cluster status"));
}

TEST_F(NodeRestartTest, ANodeThatIsBusyOrCannotBeRestartedTakesPartAgain) {
  backend_.LetOtherNodeCome();
  EXPECT_EQ(Restart({"--deadline", "1"}), 1);
  EXPECT_EQ(err_,
            "holdfast: not restarted: the node was not idle at the deadline (0 groups led, 3 "
            "attempts, 0 sessions); allow more time with --deadline\n");
  EXPECT_EQ(Asked(), "");
  EXPECT_EQ(Verbs().back(), "node undrain");
  SystemctlEndsWith(5);
  EXPECT_EQ(Restart({"--service", "holdfastd@2"}), 1);
  EXPECT_EQ(err_,
            "holdfast: `systemctl restart holdfastd@2` failed; see `journalctl -u holdfastd@2`\n");
  EXPECT_EQ(Verbs().back(), "node undrain");
}

}  // namespace
}  // namespace holdfast
