// ops/cli/postfix/postfix_accounts.h
// Imports the postmaster address from the aliases, and the users of SMTP AUTH.
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/cli/postfix/postfix_classes.h"
#include "ops/cli/postfix/postfix_context.h"

namespace holdfast::cli {

std::vector<PostfixEntry> ReadPostfixAliasMaps(const PostfixContext& context);
// myorigin. Nothing: it names a file, like Debian's /etc/mailname, that can't be read.
std::optional<std::string> PostfixOrigin(const PostfixContext& context);

// `given`: the value of --postmaster, which takes precedence. Returns the address.
std::string WritePostfixPostmaster(const PostfixContext& context, const std::string& given);
// Sends the mail of local accounts there, unless Postfix had none and relayed that mail.
void WritePostfixLocalAccounts(const PostfixContext& context, const PostfixClasses& classes);

// `holdfast user add NAME --senders ...` for each login that smtpd_sender_login_maps names.
std::vector<std::string> PostfixUserCommands(const PostfixContext& context);

}  // namespace holdfast::cli
