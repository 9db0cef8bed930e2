// node/replication/control/pauses.h
// A pause suspends delivery until a given time: to a destination or next hop (by name, by parent
// domain, or "*"), or only for one sender or user at a destination. Pauses are records of kind
// "pause" (proto/record.proto), so they apply on all nodes and survive restarts.
//
// An expired pause is kept for a while, because queued mail does not age during a pause.
// Threads: immutable.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/control/records.h"
#include "queue/schedule/paused_times.h"
#include "queue/schedule/route_lookup.h"

namespace holdfast::node {

inline constexpr std::string_view kPauseKind = "pause";
// The list is scanned periodically.
inline constexpr size_t kPausesMax = 1000;
// The actor of automatic pauses.
inline constexpr std::string_view kPausedByNode = "holdfastd";

enum class PausedKind { kDestination, kNextHop };

// The scope of a pause.
struct PausedMail {
  PausedKind kind = PausedKind::kDestination;
  std::string place = "*";  // "big.example", ".big.example" for all below it, or "*".
  // At most one is set, and only for destinations: "anna@shop.example", "@shop.example" or "<>".
  std::string sender = {};
  std::string user = {};

  // Whether it applies to all senders.
  bool is_everybodys() const { return sender.empty() && user.empty(); }
  // "big.example", "next hop .big.example", "sender @shop.example at big.example", "user billing".
  std::string Text() const;
  // The name of its record.
  std::string RecordName() const;
};

struct Pause {
  PausedMail mail;
  absl::Time from;
  absl::Time until;
  std::string reason;
  std::string actor;
  std::vector<queue::PausedSpan> earlier;
  uint64_t version = 0;  // The version of its record.

  // Also true before `from`, which another node's clock may have set.
  bool Holds(absl::Time now) const { return now < until; }
  bool Covers(PausedKind of, std::string_view name) const;
  std::string TargetText() const { return mail.Text(); }
  // Adds this pause's time spans, including earlier ones; see Pauses.
  void AddSpans(bool by_node, std::vector<queue::PausedSpan>* spans) const;
  // The reason and the actor: "asked their postmaster (anna)".
  std::string Because() const;
};

class Pauses {
 public:
  explicit Pauses(std::vector<Pause> pauses);
  Pauses(const Pauses&) = delete;
  Pauses& operator=(const Pauses&) = delete;

  const std::vector<Pause>& all() const { return pauses_; }
  // The pause with exactly this scope, or nullptr.
  const Pause* Find(const PausedMail& mail) const;
  bool Has(const std::string& record_name) const { return by_name_.contains(record_name); }
  // Adds the spans of all pauses there that apply to all senders. `by_node`: include automatic
  // pauses. Only the last of those is kept, so that they cannot keep mail queued forever.
  void AddSpans(PausedKind kind, std::string_view name, bool by_node,
                std::vector<queue::PausedSpan>* spans) const;
  // The active pause there for all senders that ends last, or nullptr.
  const Pause* HoldingAt(PausedKind kind, std::string_view name, absl::Time now) const;

  // The past and present sender and user pauses that cover this mail to the destination.
  std::vector<const Pause*> OfMailer(const queue::Originator& mailer,
                                     std::string_view destination) const;
  // Whether any sender or user pause is active.
  bool HoldsMailers(absl::Time now) const { return now < mailers_until_; }

 private:
  const std::vector<Pause> pauses_;
  std::map<std::string, const Pause*> by_name_;  // By record name.
  std::vector<const Pause*> everybodys_;
  std::multimap<std::string, const Pause*, std::less<>> by_mailer_;  // "sender <>", "user billing".
  absl::Time mailers_until_ = absl::InfinitePast();
};

// The record (the open part of record::Value) for a pause that begins now. `former`: the pause that
// it replaces, or nullptr.
std::string NewPause(const Pause* former, absl::Time now, absl::Duration duration,
                     const std::string& reason);
// Whether a pause that ended at `until` may still affect the expiry of queued mail.
bool PauseCounts(absl::Time until, absl::Time now);

// nullptr if no pause is active or still affects expiry.
std::shared_ptr<const Pauses> ReadPauses(const RecordSnapshot& records);

}  // namespace holdfast::node
