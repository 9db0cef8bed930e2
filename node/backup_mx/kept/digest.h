// node/backup_mx/kept/digest.h
// Decides when the postmaster or a hosted domain's contact gets a digest of undelivered mail.
//
// A digest needs something that the last one to that address did not cover, or mail that expires
// soon or waits for a full mailbox. One command schedules it, `digest_delay` ahead and no sooner
// than `digest_interval` after the last one; a second command creates it. Both name the version of
// the replicated state that they replace, so a new leader neither repeats nor postpones a digest.
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/backup_mx/kept/mail_survey.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// What one address is told.
struct DigestAudience {
  std::string contact;               // Empty: the postmaster.
  std::vector<std::string> domains;  // Of the survey.
  UndeliveredCounts counts;
  DigestMarks marks;
  command::LossCounts losses;
};

// The contacts whose domains have findings, and last the postmaster.
std::vector<DigestAudience> DigestAudiences(const MailSurvey& survey);

// Whether the marks show mail that the last digest did not cover.
bool IsNewSince(const command::DigestState& last, const DigestMarks& marks);

struct DigestInput {
  const SurveyedGroups& groups;
  const MailSurvey& survey;
  absl::Time now;
  std::string hostname;
  std::function<std::string()> next_queue_id;
  // The contacts of such a domain get the outage's own warning, so their digest can wait.
  std::function<bool(const HostedDomain&)> is_unreachable;
};

struct DigestProposal {
  command::Command command;  // For the first queue group.
  std::string body;          // Empty: there is no message.
};

// nullopt: nothing is to be done now.
std::optional<DigestProposal> NextDigest(const DigestInput& input, const DigestAudience& audience);

}  // namespace holdfast::node
