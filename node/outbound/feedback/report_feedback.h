// node/outbound/feedback/report_feedback.h
// Decides what a report that arrived at a return domain means. Only a valid token identifies the
// recipient, because receivers redact addresses and anyone can write one into a report.
//
//   a bounce at a return path            a bounce or a delay; suppresses an unknown recipient
//   an abuse or opt-out report           a complaint, which suppresses
//   anything else, or no valid token     unclassified; changes nothing
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/outbound/suppression/suppressions.h"
#include "proto/command.pb.h"
#include "smtp/protocol/reply_meaning.h"
#include "smtp/reports/report.h"

namespace holdfast::node {

inline constexpr size_t kTokenCandidatesMax = 4;

struct TokenCandidate {
  std::string text;
  TokenPurpose purpose = TokenPurpose::kFeedback;
};

// The texts in a report that may be our tokens, at most kTokenCandidatesMax.
std::vector<TokenCandidate> TokensIn(const smtp::Report& report);

struct ReceivedReport {
  smtp::Report report;
  std::string queue_id;         // Of the report itself.
  std::string sender;           // Its MAIL FROM.
  bool at_return_path = false;  // Otherwise it was sent to the feedback address.
  std::optional<ResolvedToken> token = std::nullopt;
};

// In the text of an unread report, this precedes its subject and the start of its body.
inline constexpr std::string_view kExcerptStart = "; subject: ";

command::Feedback FeedbackOf(const ReceivedReport& received, smtp::ReplyRules rules = {});

}  // namespace holdfast::node
