// ops/cli/commands/console.h
// What `holdfast admin` shares with `holdfast console`.
// Threads: one.
#pragma once

#include <string>

#include "ops/cli/core/session.h"
#include "proto/accounts.pb.h"

namespace holdfast::cli {

std::string AccountRoleText(admin::AccessRole role);

// Only the URL goes to standard output, for `xdg-open "$(holdfast console)"`.
void PrintConsoleLink(Session& session, const admin::ConsoleLink& link);

}  // namespace holdfast::cli
