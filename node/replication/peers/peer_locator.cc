#include "node/replication/peers/peer_locator.h"

#include <algorithm>

#include "raft/transport/peer_address.h"

namespace holdfast::node {

PeerLocator::Caller& PeerLocator::See(uint64_t process, absl::Duration now) {
  if (callers_.size() == kProcessesMax && !callers_.contains(process)) {
    callers_.erase(std::min_element(
        callers_.begin(), callers_.end(),
        [](const auto& a, const auto& b) { return a.second.last_seen < b.second.last_seen; }));
  }
  Caller& caller = callers_.try_emplace(process, Caller{now, now}).first->second;
  caller.last_seen = now;
  return caller;
}

bool PeerLocator::Admit(uint64_t process, const std::optional<std::string>& announced,
                        absl::Duration now) {
  if (!callers_.contains(process) && silent_address_.empty()) next_round_ = now;
  Caller& caller = See(process, now);
  if (announced) {
    caller.announced = *announced;
    // Also for a refused process, to which the current address may lead by now.
    round_wanted_ |= confirmed_ != process;
    // A call would not prove that the process still runs, because it may have been delayed.
    if (caller.refused) duplicate_ = Duplicate{process, *announced, now};
  }
  return !caller.refused;
}

std::vector<std::string> PeerLocator::Alternatives(const View& view) const {
  std::vector<std::string> all = view.configured;
  const auto first = raft::ReadHostAndPort(all.empty() ? view.current : all.front());
  // A name is not replaced by an IP address: DNS says where that peer is.
  if (first && !first->IsName()) {
    for (const auto& [process, caller] : callers_) {
      if (!caller.refused && !caller.announced.empty()) all.push_back(caller.announced);
    }
  }
  std::vector<std::string> distinct;
  for (const std::string& address : all) {
    if (address != view.current && std::count(distinct.begin(), distinct.end(), address) == 0) {
      distinct.push_back(address);
    }
  }
  return distinct;
}

std::vector<std::string> PeerLocator::StartRound(const View& view, absl::Duration now) {
  if (now < next_round_) return {};
  const bool undecided = std::any_of(callers_.begin(), callers_.end(), [this](const auto& one) {
    return !one.second.refused && confirmed_ != one.first;
  });
  if (view.connected && !undecided) silent_address_.clear();
  if (!round_wanted_ && (view.connected ? !undecided : Alternatives(view).empty())) return {};
  round_wanted_ = false;
  round_started_ = now;
  probed_.clear();
  if (silent_address_ == view.current) probed_ = Alternatives(view);
  probed_.insert(probed_.begin(), view.current);
  return probed_;
}

std::vector<uint64_t> PeerLocator::Confirm(uint64_t process, absl::Duration now) {
  Caller& peer = See(process, now);
  peer.refused = false;
  confirmed_ = process;
  silent_address_.clear();
  std::vector<uint64_t> refused;
  for (auto& [other, caller] : callers_) {
    // One that appeared during the round may be a restart of the process that answered.
    if (other == process || caller.refused || caller.first_seen >= round_started_) continue;
    caller.refused = true;
    refused.push_back(other);
    // The peer ran both before and after it. Any other is probably a predecessor that has ended.
    if (peer.first_seen < caller.first_seen && !caller.announced.empty()) {
      duplicate_ = Duplicate{other, caller.announced, now};
    }
  }
  return refused;
}

std::optional<size_t> PeerLocator::Successor(const std::vector<Answer>& answers) const {
  const auto found = std::find_if(answers.begin(), answers.end(),
                                  [](const Answer& one) { return one.process && one.verified; });
  if (found == answers.end()) return std::nullopt;
  for (const Answer& other : answers) {
    if (other.process && other.process != found->process) return std::nullopt;
  }
  for (const auto& [process, caller] : callers_) {
    // A rival that still calls is alive, even if this node cannot connect to it.
    const bool calls = !caller.refused && caller.last_seen > round_started_ - kRoundInterval;
    if (found->process == process ? caller.refused : calls) return std::nullopt;
  }
  return static_cast<size_t>(found - answers.begin());
}

PeerLocator::Verdict PeerLocator::EndRound(const std::vector<Answer>& answers, absl::Duration now) {
  next_round_ = now + kRoundInterval;
  if (answers.front().process) return {Confirm(*answers.front().process, now), ""};
  silent_address_ = probed_.front();
  const std::optional<size_t> successor = Successor(answers);
  if (!successor) return {};
  return {Confirm(*answers[*successor].process, now), probed_[*successor]};
}

}  // namespace holdfast::node
