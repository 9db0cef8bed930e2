#include "node/admin/overview/standing_concerns.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/shell_word.h"
#include "base/text.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/overview/concern_target.h"
#include "node/admin/overview/overview_text.h"

namespace holdfast::node {
namespace {

std::string ResumeCommand(const PausedMail& mail) {
  std::string command = "holdfast destination resume";
  if (mail.kind == PausedKind::kNextHop) return format("{} --next-hop {}", command, mail.place);
  if (mail.place != "*") command += " " + mail.place;
  if (!mail.sender.empty()) return format("{} --sender {}", command, ShellWord(mail.sender));
  if (!mail.user.empty()) return format("{} --user {}", command, ShellWord(mail.user));
  return mail.place == "*" ? command + " --all" : command;
}

}  // namespace

admin::Concern ConcernOf(const Pause& pause, uint64_t waiting, absl::Time now) {
  admin::Concern concern;
  concern.set_mood(admin::ATTENTION);
  concern.set_subject(pause.mail.place == "*" && pause.mail.is_everybodys() ? "all mail"
                                                                            : pause.TargetText());
  const std::string mail = waiting == 0 ? "" : format("; {}", FormatQueued(waiting));
  concern.set_text(
      format("paused until {}: {}{}",
             pause.is_tested() ? "a trial succeeds" : FormatShortTime(pause.until, now),
             pause.Because(), mail));
  concern.set_command(ResumeCommand(pause.mail));
  SetTarget(pause.actor == kPausedByNode ? admin::ConcernTarget::AUTOMATIC_ACTION
                                         : admin::ConcernTarget::PAUSE,
            pause.mail.place == "*" ? "" : pause.mail.place, &concern);
  SetTimestamp(pause.from, concern.mutable_since());
  return concern;
}

admin::Concern ConcernOf(std::string_view warning, std::string_view subject, admin::Mood mood) {
  admin::Concern concern;
  concern.set_mood(mood);
  concern.set_subject(std::string(subject));
  concern.set_text(std::string(warning));
  InferTarget(&concern);
  const size_t begin = warning.find("`holdfast ");
  if (begin == std::string_view::npos) return concern;
  const size_t end = warning.find('`', begin + 1);
  if (end == std::string_view::npos) return concern;
  const std::string_view command = warning.substr(begin + 1, end - begin - 1);
  concern.set_command(std::string(command));
  InferTarget(&concern);
  const std::string_view last = command.substr(command.rfind(' ') + 1);
  // "holdfast node restart" has no argument, and a node's warning is about that node.
  const bool has_argument = std::count(command.begin(), command.end(), ' ') > 2;
  if (has_argument && !last.starts_with('-') && !subject.starts_with("node "))
    concern.set_subject(std::string(last));
  // A final "See `...`" would only repeat the command.
  for (const std::string_view hint : {". See ", ": see ", "; see ", ". Run ", "; run "}) {
    const bool is_last = end + 1 == warning.size();
    if (is_last && warning.substr(0, begin).ends_with(hint)) {
      concern.set_text(std::string(warning.substr(0, begin - hint.size())));
    }
  }
  return concern;
}

void SummarizePathFaults(const Pauses& pauses, absl::Time now, admin::OverviewResponse* response) {
  std::map<uint64_t, const Pause*> oldest;
  for (const Pause& pause : pauses.records()) {
    if (!pause.is_path_fault() || !pause.Holds(now)) continue;
    const Pause*& first = oldest[pause.test->failing_node];
    if (first == nullptr || pause.from < first->from) first = &pause;
  }
  for (const auto& [node, pause] : oldest) {
    admin::Concern& concern = *response->add_concerns();
    concern.set_mood(admin::ATTENTION);
    concern.set_subject(format("node {}", node));
    concern.set_text(pause->reason);
    concern.set_advice(
        format("Check its firewall, its path MTU, and whether receivers block {}. That mail leaves "
               "through other nodes until a trial succeeds.",
               pause->mail.source));
    concern.set_command("holdfast action list");
    SetTarget(admin::ConcernTarget::AUTOMATIC_ACTION, "", &concern);
    SetTimestamp(pause->from, concern.mutable_since());
  }
}

void SummarizeHeldMail(const admin::QueueCounts& queue, admin::OverviewResponse* response) {
  const auto add = [response](admin::ConcernTarget::Kind kind, std::string text, std::string advice,
                              std::string command) {
    admin::Concern& concern = *response->add_concerns();
    concern.set_mood(admin::ATTENTION);
    concern.set_subject("queue");
    concern.set_text(std::move(text));
    concern.set_advice(std::move(advice));
    concern.set_command(std::move(command));
    SetTarget(kind, "", &concern);
  };
  if (const uint64_t held = queue.held_messages(); held > 0) {
    add(admin::ConcernTarget::HELD_MAIL,
        format("{} {} held", FormatCount(held, "message"), held == 1 ? "is" : "are"),
        "Release, bounce or remove held messages.", "holdfast queue list --state held");
  }
  if (const uint64_t doubt = queue.in_doubt_recipients(); doubt > 0) {
    add(admin::ConcernTarget::IN_DOUBT_MAIL,
        format("{} {} in doubt: the message may already have been delivered",
               FormatCount(doubt, "recipient"), doubt == 1 ? "is" : "are"),
        "", "holdfast queue list --state in-doubt");
  }
}

void SummarizePeerWarnings(const admin::ClusterStatusResponse& cluster,
                           admin::OverviewResponse* response) {
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.node_id() == cluster.node_id()) continue;
    for (const std::string& warning : node.warnings()) {
      if (warning == node.cannot_lead()) continue;  // SummarizeNodes() reports it.
      *response->add_concerns() =
          ConcernOf(warning, format("node {}", node.node_id()), admin::ATTENTION);
    }
  }
}

void RankConcerns(admin::OverviewResponse* response) {
  auto& concerns = *response->mutable_concerns();
  std::stable_sort(concerns.begin(), concerns.end(),
                   [](const auto& a, const auto& b) { return a.mood() > b.mood(); });
  if (concerns.empty() || concerns[0].mood() <= response->mood()) return;
  response->set_mood(concerns[0].mood());
  const int more = concerns.size() - 1;
  response->set_headline(format("{} Needs attention: {}{}.", response->headline(),
                                concerns[0].subject(),
                                more == 0 ? "" : format(" and {} more", more)));
}

}  // namespace holdfast::node
