// ops/cli/commands/mailing.h
// What the subcommands of `holdfast mailing` share.
// Threads: one. Errors: printed through Session::Fail().
#pragma once

#include "ops/cli/core/session.h"
#include "proto/mailing.grpc.pb.h"

namespace holdfast::cli {

using MailingStub = admin::Mailings::Stub;

// Adds `holdfast mailing` and its subcommands.
void AddMailing(CLI::App& app, Session& session);
void AddMailingSend(CLI::App& mailing, Session& session);

// Shows the progress of `response`'s mailing until it has ended, and leaves its last state there.
// False if the node was unreachable for longer than --timeout.
bool WatchMailing(Session& session, admin::MailingResponse* response);

// For a list of the user's queued mail: names the mailings that have recipients outside it.
void NoteMailingsOf(const std::string& user, Session& session);

}  // namespace holdfast::cli
