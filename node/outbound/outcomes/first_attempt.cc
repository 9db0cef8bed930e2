#include "node/outbound/outcomes/first_attempt.h"

#include "node/outbound/outcomes/unproven_mail.h"
#include "node/outbound/outcomes/wide_refusals.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {

FirstRuling JudgeFirstAttempt(const NodeEnv& env, const RouteSettings& route,
                              const smtp::RecipientOutcome& failure) {
  PolicySettings settings = env.policy.Current()->settings();
  settings.routes = {{"*", route}};
  AttemptTask task;
  task.policy = std::make_shared<const PolicySnapshot>(0, std::move(settings));
  task.destination = "recipient.invalid";
  task.mailer.sender = task.transaction.reverse_path = "user@sender.invalid";
  task.recipients.emplace_back().recipient.mailbox = "user@recipient.invalid";
  task.vouched = MailTrust::kUs;
  AttemptReport report;
  task.accepted = report.started = report.ended = env.clock.Now();
  report.outcomes = {failure};
  report.hosts.resize(1);
  report.dkim = "assumed";

  MailPath path{
      .destination = task.destination, .hop = "hop.invalid", .holders = env.peers.peers()};
  path.holders.push_back(env.self);
  for (const NodeId node : path.holders) path.addresses.push_back(std::to_string(node.value()));
  path.used = path.own = path.addresses.back();
  const PathLookup path_of = [&path](const AttemptTask&) { return path; };

  AttemptFacts facts(report);
  AddRouteFacts(task, &facts);
  const bool can_bounce = Decide(facts).recipients.front().rule == OutcomeRule::kPermanent;
  RecentSuccesses successes;
  facts.wide = WideRefusals(env, path_of, successes).Observe(task, report);
  PathEvidence evidence({env, path_of});
  UnprovenMail(env.clock, evidence).AddFacts(task, {}, &facts);
  return {*Decide(facts).recipients.front().rule, can_bounce};
}

}  // namespace holdfast::node
