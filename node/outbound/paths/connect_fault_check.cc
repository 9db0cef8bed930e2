#include "node/outbound/paths/connect_fault_check.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kOwnProbeInterval = absl::Seconds(1);
// Longer than the longest default wait between two attempts.
constexpr absl::Duration kFailureLifetime = absl::Hours(2);

}  // namespace

void ConnectFaultCheck::Entry::AdoptFinding(const Entry& other) {
  finding = other.finding;
  found_at = other.found_at;
  reached_by = other.reached_by;
  backoff = other.backoff;
  due = std::max(due, other.due);
}

void ConnectFaultCheck::OnReached(const ConnectTarget& target, absl::Duration now) {
  if (reached_.size() >= options_.targets_max) reached_.clear();
  reached_.insert_or_assign(target.name, Reached{target, now});
  failing_.erase(target.name);
}

void ConnectFaultCheck::OnFailed(const ConnectTarget& target, GroupId group, std::string why,
                                 absl::Duration now) {
  if (!failing_.contains(target.name)) MakeRoom();
  const auto [found, is_new] = failing_.try_emplace(target.name);
  Entry& entry = found->second;
  if (is_new) entry.first_failed = now;
  if (is_new || target.delay < entry.target.delay) entry.due = now + target.delay;
  entry.target = target;
  entry.why = std::move(why);
  entry.groups.insert(group);
  entry.last_failed = now;
  entry.failed_since = true;
  if (!is_new || target.deferred_by.empty()) return;
  for (const auto& [name, other] : failing_) {
    if (other.finding != Finding::kNone && other.target.deferred_by == target.deferred_by)
      return entry.AdoptFinding(other);
  }
}

void ConnectFaultCheck::OnBypassed(const std::string& name) {
  const auto found = failing_.find(name);
  if (found != failing_.end() && found->second.target.delay > absl::ZeroDuration())
    failing_.erase(found);
}

void ConnectFaultCheck::MakeRoom() {
  if (failing_.size() < options_.targets_max) return;
  const auto worth = [](const auto& one) {
    const Entry& entry = one.second;
    return std::tuple(entry.finding == Finding::kLocal, entry.round.has_value(), entry.last_failed);
  };
  failing_.erase(std::ranges::min_element(failing_, {}, worth));
}

void ConnectFaultCheck::OnHandedOver(GroupId group) {
  for (auto& [name, entry] : failing_) entry.groups.erase(group);
}

absl::Duration ConnectFaultCheck::ExpiryDelay(const std::string& name, absl::Duration now) {
  const auto found = failing_.find(name);
  if (found == failing_.end()) {
    return lost_path_ ? options_.backoff_local_max : absl::ZeroDuration();
  }
  Entry& entry = found->second;
  if (entry.finding == Finding::kLocal) return options_.backoff_local_max;
  if (entry.finding == Finding::kNotLocal) {
    if (now - entry.found_at < options_.result_lifetime) return absl::ZeroDuration();
    entry.finding = Finding::kNone;
  }
  if (!entry.urgent_since) entry.due = now;
  entry.urgent_since = entry.urgent_since.value_or(now);
  // The result must still be valid when the mail is due again.
  return std::clamp(now - *entry.urgent_since, options_.backoff_min, options_.result_lifetime / 2);
}

void ConnectFaultCheck::Forget(absl::Duration now) {
  std::erase_if(failing_, [this, now](const auto& one) {
    const Entry& entry = one.second;
    // A node that leads nothing makes no attempts that could renew the entry.
    if (entry.finding == Finding::kLocal && lost_path_) return false;
    return now - entry.last_failed > kFailureLifetime;
  });
}

ConnectFaultCheck::Entry* ConnectFaultCheck::Choose(bool known_only, bool may_be_local,
                                                    absl::Duration now) {
  // A next hop that used to answer says more about this node than one that never did.
  const auto priority = [this](const Entry& entry) {
    return std::tuple(entry.finding == Finding::kLocal, reached_.contains(entry.target.name),
                      entry.urgent_since.has_value(), entry.finding == Finding::kNone, -entry.due);
  };
  std::set<std::string> examined;
  for (const auto& [name, entry] : failing_) {
    if (entry.round && !entry.target.deferred_by.empty()) examined.insert(entry.target.deferred_by);
  }
  Entry* best = nullptr;
  for (auto& [name, entry] : failing_) {
    if (entry.round || now < entry.due || examined.contains(entry.target.deferred_by)) continue;
    const bool wanted = entry.finding == Finding::kLocal
                            ? may_be_local
                            : entry.urgent_since || (entry.failed_since && !lost_path_);
    if (!wanted || (known_only && !reached_.contains(name))) continue;
    if (best == nullptr || priority(*best) < priority(entry)) best = &entry;
  }
  return best;
}

std::vector<ProbeOrder> ConnectFaultCheck::Next(const std::vector<NodeId>& peers,
                                                absl::Duration now) {
  Forget(now);
  std::vector<ProbeOrder> orders;
  size_t rounds = 0;
  size_t local_rounds = 0;
  for (auto& [name, entry] : failing_) {
    if (!entry.round) continue;
    Round& round = *entry.round;
    if (round.own_deadline && now >= *round.own_deadline) {
      Conclude(entry, Finding::kLocal, now);
      continue;
    }
    ++rounds;
    if (entry.finding == Finding::kLocal) ++local_rounds;
    if (!round.own_deadline || now < round.own_next) continue;
    round.own_next = absl::InfiniteDuration();
    orders.push_back({self_, entry.target, entry.round_number});
  }
  for (; rounds < options_.rounds_max; ++rounds) {
    Entry* const entry = Choose(rounds + options_.rounds_reserved >= options_.rounds_max,
                                local_rounds < options_.rounds_reserved, now);
    if (entry == nullptr) break;
    if (entry->finding == Finding::kLocal) ++local_rounds;
    entry->round_number = ++rounds_;
    Round& round = entry->round.emplace(Round());
    round.started = now;
    round.answers_missing = peers.size();
    for (const NodeId peer : peers) orders.push_back({peer, entry->target, rounds_});
    if (peers.empty()) Conclude(*entry, Finding::kNotLocal, now);
  }
  RunSurvey(now, &orders);
  return orders;
}

void ConnectFaultCheck::OnProbe(const ProbeOrder& order, ProbeResult result, absl::Duration now) {
  if (survey_ && survey_->number == order.round) {
    ++survey_->answers;
    if (result == ProbeResult::kReached) ++survey_->reached;
    return;
  }
  const auto found = failing_.find(order.target.name);
  if (found == failing_.end() || found->second.round_number != order.round) return;
  Entry& entry = found->second;
  if (order.node != self_) return OnPeerProbe(entry, order.node, result, now);
  if (result != ProbeResult::kReached) {
    if (!entry.round) return;
    entry.round->own_next = now + kOwnProbeInterval;
    // A fault that is known need not be confirmed several times.
    const bool confirmed =
        ++entry.round->own_failures >= options_.own_probes || entry.finding == Finding::kLocal;
    if (confirmed) Conclude(entry, Finding::kLocal, now);
  } else if (entry.finding != Finding::kLocal) {
    Conclude(entry, Finding::kNotLocal, now);
  } else {
    failing_.erase(found);
    survey_due_ = std::min(survey_due_, now + options_.backoff_local_max);
    // The others were probably repaired with it.
    for (auto& [name, other] : failing_) {
      if (other.finding == Finding::kLocal) other.due = now;
    }
  }
}

void ConnectFaultCheck::OnPeerProbe(Entry& entry, NodeId peer, ProbeResult result,
                                    absl::Duration now) {
  if (result == ProbeResult::kReached) entry.reached_by.insert(peer);
  if (result == ProbeResult::kNotReached) entry.reached_by.erase(peer);
  if (!entry.round || entry.round->own_deadline) return;
  Round& round = *entry.round;
  if (result == ProbeResult::kReached) {
    round.own_deadline = now + options_.own_probe_timeout + (now - round.started);
    round.own_next = now;
    return;
  }
  round.peer_failed |= result == ProbeResult::kNotReached;
  round.peer_silent |= result == ProbeResult::kNoAnswer;
  if (--round.answers_missing > 0) return;
  if (round.peer_failed || !round.peer_silent) return Conclude(entry, Finding::kNotLocal, now);
  entry.round.reset();
  entry.due = now + options_.backoff_min;
}

void ConnectFaultCheck::Conclude(Entry& entry, Finding finding, absl::Duration now) {
  const bool known = reached_.contains(entry.target.name);
  absl::Duration longest = known ? options_.backoff_known_max : options_.backoff_max;
  if (finding == Finding::kLocal) longest = options_.backoff_local_max;
  const std::string& host = entry.target.deferred_by;
  if (!host.empty()) longest = options_.backoff_max;
  const int growth = host.empty() ? 2 : 4;
  if (finding == Finding::kLocal && entry.finding != finding && !lost_path_) {
    survey_due_ = std::min(survey_due_, now + options_.backoff_min);
  }
  entry.backoff =
      finding == entry.finding ? std::min(growth * entry.backoff, longest) : options_.backoff_min;
  entry.finding = finding;
  entry.found_at = now;
  entry.due = now + entry.backoff;
  entry.failed_since = false;
  entry.urgent_since.reset();
  entry.round.reset();
  if (host.empty()) return;
  for (auto& [name, other] : failing_) {
    if (&other == &entry || other.round || other.target.deferred_by != host) continue;
    other.AdoptFinding(entry);
    other.failed_since = false;
    other.urgent_since.reset();
  }
}

// One receiver that blocks this node's address must not move all groups.
void ConnectFaultCheck::RunSurvey(absl::Duration now, std::vector<ProbeOrder>* orders) {
  size_t local = 0;
  absl::Duration interval = options_.survey_deferred_interval;
  absl::Duration since = absl::InfiniteDuration();
  for (const auto& [name, entry] : failing_) {
    if (entry.finding != Finding::kLocal) continue;
    ++local;
    if (entry.target.deferred_by.empty()) interval = options_.backoff_local_max;
    since = std::min(since, entry.first_failed);
  }
  if (local == 0) {
    survey_.reset();
    survey_due_ = now;
    // Failures from the time when the path was lost need no separate examination.
    if (std::exchange(lost_path_, false)) {
      std::erase_if(failing_, [](const auto& one) { return one.second.finding == Finding::kNone; });
    }
    return;
  }
  if (!survey_ && now < survey_due_) return;
  std::vector<const Reached*> others;
  for (const auto& [name, one] : reached_) {
    if (!failing_.contains(name)) others.push_back(&one);
  }
  if (!survey_) {
    std::ranges::sort(others, std::greater(), &Reached::at);
    const size_t targets = std::min(others.size(), options_.survey_targets);
    survey_ = Survey{++rounds_, now + options_.own_probe_timeout, targets};
    for (size_t i = 0; i < targets; ++i) orders->push_back({self_, others[i]->target, rounds_});
  }
  if (survey_->answers < survey_->targets && now < survey_->deadline) return;
  // If none of the latest answers any more, the path was lost after those attempts.
  const auto delivered =
      std::ranges::count_if(others, [since](const Reached* one) { return one->at > since; });
  const size_t working =
      survey_->reached == 0 ? 0 : std::max(survey_->reached, static_cast<size_t>(delivered));
  lost_path_ = local + survey_->targets - survey_->reached > working;
  survey_.reset();
  survey_due_ = now + interval;
}

bool ConnectFaultCheck::IsIsolatedFault(const std::string& name) const {
  const auto found = failing_.find(name);
  if (found == failing_.end() || found->second.finding != Finding::kLocal) return false;
  const bool is_surveyed = !survey_ && survey_due_ > found->second.found_at + options_.backoff_min;
  return is_surveyed && !lost_path_;
}

ConnectFaultState ConnectFaultCheck::State() const {
  ConnectFaultState state;
  for (const auto& [name, entry] : failing_) {
    if (entry.finding != Finding::kLocal || entry.reached_by.empty()) continue;
    state.better.insert(entry.reached_by.begin(), entry.reached_by.end());
    for (const GroupId group : entry.groups) {
      state.better_for[group].insert(entry.reached_by.begin(), entry.reached_by.end());
    }
    std::string& text = lost_path_ ? state.lost_path : state.isolated_fault;
    if (!text.empty()) continue;
    text = format("no outbound path to {}, which node {} reaches: {}", name,
                  entry.reached_by.begin()->value(), entry.why);
  }
  if (state.lost_path.empty()) return state;
  // Once the path is lost, the remaining failures are not examined one by one.
  for (const auto& [name, entry] : failing_) {
    if (entry.finding != Finding::kNone) continue;
    for (const GroupId group : entry.groups) state.better_for.try_emplace(group, state.better);
  }
  return state;
}

}  // namespace holdfast::node
