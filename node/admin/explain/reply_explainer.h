// node/admin/explain/reply_explainer.h
// Answers `holdfast explain --reply`, with the functions that judge the replies of an attempt.
// Threads: a pure function.
// Errors:  kInvalidArgument for an unknown stage, or a text that is no 4yz or 5yz reply.
#pragma once

#include "base/status.h"
#include "node/replication/env/node_env.h"
#include "proto/explain.pb.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

absl::Status DescribeReply(const admin::ExplainReplyRequest& request, const NodeEnv& env,
                           admin::ExplainReplyResponse* response);

// The advice for the command line, with the command that helps.
std::string AdviceText(const smtp::ReplyExplanation& known);

}  // namespace holdfast::node
