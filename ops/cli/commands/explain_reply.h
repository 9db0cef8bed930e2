// ops/cli/commands/explain_reply.h
// `holdfast explain --reply`: how a node classifies a remote server's reply.
// Threads: the main thread.
#pragma once

#include <CLI/CLI.hpp>
#include <memory>

#include "ops/cli/core/session.h"
#include "proto/explain.pb.h"

namespace holdfast::cli {

// Adds --reply, which takes the place of `recipient`. Parsing fills the result.
std::shared_ptr<admin::ExplainReplyRequest> AddReplyOptions(CLI::App& explain,
                                                            CLI::Option& recipient);
void RunExplainReply(Session& session, const admin::ExplainReplyRequest& request);

}  // namespace holdfast::cli
