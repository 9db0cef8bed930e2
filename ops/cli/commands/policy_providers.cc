// `holdfast policy providers`: starting limits for large providers, as policy text.
#include <CLI/CLI.hpp>
#include <string>

#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/setup/provider_limits.h"

namespace holdfast::cli {

void AddProviders(CLI::App& policy, Session& session) {
  CLI::App* const verb = policy.add_subcommand(
      "providers", "Print starting limits for Google, Microsoft and other large providers");
  verb->footer(
      "Prints policy text and changes nothing. It needs no running node.\n"
      "Examples:\n"
      "  holdfast policy show > policy.textproto && holdfast policy providers >> policy.textproto");
  session.OnRun(verb, [&session] {
    if (!session.json()) {
      session.out() << kProviderLimits;
      return;
    }
    admin::PolicyShowResponse shown;
    shown.set_policy_text(std::string(kProviderLimits));
    session.PrintJson(shown);
  });
}

}  // namespace holdfast::cli
