// `holdfast cluster raise-level`: what an operator does when every node runs the new build.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/session.h"

namespace holdfast::cli {

void AddRaiseLevel(CLI::App& cluster, Session& session) {
  CLI::App* const raise = cluster.add_subcommand(
      "raise-level", "Permanently enable the features of the new version on all nodes");
  auto request = std::make_shared<admin::ClusterRaiseLevelRequest>();
  raise->add_option_function<uint32_t>(
      "--level,--to", [request](uint32_t level) { request->set_level(level); },
      "the new feature level; default: the highest released level that all nodes support");
  raise->add_flag_callback(
      "--unreleased", [request] { request->set_unreleased(true); },
      "allow a level that is still in development; later builds may not read its data");
  raise->add_option_function<std::string>(
      "--reason", [request](const std::string& text) { request->set_reason(text); },
      "recorded in the audit log");
  request->set_reason(kNoReason);
  AddYesFlag(raise);
  raise->footer(
      "Nodes can be downgraded until the level is raised; afterwards older versions refuse to "
      "start.\n"
      "Read docs/runbooks/upgrade.md first. `holdfast cluster status` shows each node's highest "
      "level.\n"
      "Examples:\n"
      "  holdfast cluster raise-level --reason 'all nodes are upgraded'");
  session.OnRun(raise, [&session, request, raise] {
    if (!ConfirmUnlessDeliberate(session, *raise, "Raise the feature level")) return;
    admin::ClusterRaiseLevelResponse response;
    if (!session.Call(&admin::Admin::Stub::ClusterRaiseLevel, *request, &response)) return;
    if (session.json()) {
      session.PrintJson(response);
    } else if (response.level() == response.before()) {
      session.out() << format("the cluster is at feature level {} already\n", response.level());
    } else {
      session.out() << format("the cluster is now at feature level {} (previously {})\n",
                              response.level(), response.before());
    }
    if (!response.done()) {
      session.Fail(
          format("timed out: {} of {} queue groups are at the new level. The change continues in "
                 "the background; see `holdfast cluster status`",
                 response.queue_groups_there(), response.queue_groups()));
    }
  });
}

}  // namespace holdfast::cli
