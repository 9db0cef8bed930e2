// `holdfast auth ...`: brute-force throttling of SMTP AUTH.
#include <CLI/CLI.hpp>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/users.grpc.pb.h"

namespace holdfast::cli {
namespace {

using BlocksStub = admin::LoginBlocks::Stub;

std::string UserText(const admin::LoginBlock& block) {
  if (!block.has_user()) return "any";
  return block.user().empty() ? "(unknown user)" : block.user();
}

void AddBlockList(CLI::App* blocks, Session& session) {
  CLI::App* const verb =
      blocks->add_subcommand("list", "List the networks and users that are blocked");
  verb->footer("Examples:\n  holdfast auth blocks list");
  session.OnRun(verb, [&session] {
    session.Show(&BlocksStub::BlockList, admin::BlockListRequest(), [&](const auto& response) {
      Table table(
          {{"NETWORK"}, {"USER"}, {"FAILURES", Align::kRight}, {"LAST"}, {"BLOCKED UNTIL"}});
      for (const admin::LoginBlock& one : response.blocks()) {
        table.AddRow({one.network(), UserText(one), CountText(one.failures()),
                      TimeText(one.last_failure()), TimeText(one.until())});
      }
      table.Print(session.out());
    });
  });
}

void AddBlockClear(CLI::App* blocks, Session& session) {
  CLI::App* const verb = blocks->add_subcommand("clear", "Clear blocks on all nodes");
  const auto request = std::make_shared<admin::BlockClearRequest>();
  verb->add_option("NETWORK", *request->mutable_network(),
                   "192.0.2.1, 192.0.2.0/24 or 2001:db8::/64; default: all")
      // An unset shell variable must not clear all blocks.
      ->check([](const std::string& text) { return text.empty() ? "must not be empty" : ""; }, "");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the log");
  verb->footer("Examples:\n  holdfast auth blocks clear 192.0.2.1");
  session.OnRun(verb, [&session, request] {
    session.Show(&BlocksStub::BlockClear, *request, [&](const auto& response) {
      session.out() << format("cleared {}\n", CountOf(response.cleared(), "block"));
    });
  });
}

}  // namespace

void AddAuth(CLI::App& app, Session& session) {
  CLI::App* const auth = app.add_subcommand("auth", "Manage brute-force throttling of SMTP AUTH");
  auth->require_subcommand(1);
  CLI::App* const blocks =
      auth->add_subcommand("blocks", "Show or clear clients blocked after failed authentication");
  blocks->require_subcommand(1);
  AddBlockList(blocks, session);
  AddBlockClear(blocks, session);
}

}  // namespace holdfast::cli
