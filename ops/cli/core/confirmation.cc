#include "ops/cli/core/confirmation.h"

#include <absl/strings/ascii.h>

#include <CLI/CLI.hpp>
#include <string>

#include "base/text.h"

namespace holdfast::cli {

void AddYesFlag(CLI::App* verb) {
  verb->add_flag("--yes")->description("do not ask for confirmation");
}

bool ShouldAsk(const Session& session, const CLI::App& verb) {
  return session.from_terminal() && session.to_terminal() && !session.json() &&
         !verb.get_option("--yes")->as<bool>();
}

bool ShouldAskAbout(Session& session, const CLI::App& verb, std::string_view file) {
  if (!IsStandardInput(file)) return ShouldAsk(session, verb);
  return session.to_terminal() && !session.json() && !verb.get_option("--yes")->as<bool>() &&
         session.ReadFromTerminal();
}

bool IsDeliberate(const CLI::App& verb) {
  return verb.get_option("--yes")->as<bool>() || verb.count("--reason") > 0;
}

bool Confirm(Session& session, std::string_view action, std::string_view warning) {
  const std::string& context = session.options().context;
  // Not on the error stream, which may be redirected.
  session.out() << format("{}{}{}? {} [y/N] ", action, context.empty() ? "" : " in the context ",
                          context, warning)
                << std::flush;
  std::string answer;
  std::getline(session.in(), answer);
  session.AllowSeconds(session.options().timeout_seconds);
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  if (answer == "y" || answer == "yes") return true;
  session.Fail("not confirmed; nothing was changed");
  return false;
}

bool ConfirmUnlessDeliberate(Session& session, const CLI::App& verb, std::string_view action) {
  if (IsDeliberate(verb)) return true;
  if (!ShouldAsk(session, verb)) throw CLI::ValidationError(kUnconfirmed);
  return Confirm(session, action);
}

}  // namespace holdfast::cli
