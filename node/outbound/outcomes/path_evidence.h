// node/outbound/outcomes/path_evidence.h
// PathEvidence knows when each path last delivered mail, and acts on a path that refuses everything
// (refusal_series.h). At a route's next hop, a path is the source address, the host and the login.
// For direct delivery it is the node, with all MX hosts. DSNs are no evidence there: most go to our
// own domains, which accept a node that all others refuse.
//
// Refused messages are tried from another source, the *witness*, one at a time: when their path has
// failed, or when UnprovenMail asks for it.
//
//   accepted there            after three messages, or if the path has failed, the source address
//                             is paused, and its mail moves
//   refused, or no witness    if the path has failed, a route takes its fallback, or its next hop
//                             is paused. Three receivers of direct mail make it a `route_fault`
//
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it.
// Limits:   one series for each route and source, and two tables of mailboxes (recent_successes.h).
//          A restart forgets all evidence.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/outbound/outcomes/recent_successes.h"
#include "node/outbound/outcomes/refusal_series.h"
#include "queue/state/events.h"

namespace holdfast::node {

enum class HopKind {
  kNone,       // No evidence is kept.
  kMailStore,  // A primary or an LMTP server with a fallback. The evidence only starts that.
  kMx,
  kRoute,      // Any other route for some domains.
  kSmarthost,  // The route for "*", or one with a login.
};

struct PathSource {
  NodeId node;
  std::string pool_address = {};  // Not for MX hosts.

  friend auto operator<=>(const PathSource&, const PathSource&) = default;
};

// Where some mail goes, at one moment.
struct PathView {
  HopKind kind = HopKind::kNone;
  std::string hop = {};  // With the login; empty for MX hosts.
  MailPath path = {};
  PathSource source = {};  // Of `path.used`.
  absl::Time now = {};
  absl::Duration first_retry = {};
  std::shared_ptr<const PolicySnapshot> policy = nullptr;
  std::vector<const Pause*> pauses = {};  // Past and present ones for refusals.
  std::vector<std::string> open = {};     // The addresses that are not paused.
  bool has_peers = false;

  // How long a series must last.
  absl::Duration settle() const;
  // The open addresses of the other sources.
  std::vector<std::string> Others() const;
  // The same. In a cluster that has none: the other open addresses of the pool.
  std::vector<std::string> Witnesses() const;
  PathSource SourceOf(const std::string& address) const;
  // The pause of this whole path that ends last, or null.
  const Pause* LastPause() const;
  bool IsPaused() const;
};

class PathEvidence {
 public:
  struct Parts : NodeEnv {
    PathLookup path_of;
    std::function<void(GroupId, const std::set<std::string>& queue_ids)> retry = nullptr;
    // Returns whether the task's route switches to its fallback.
    std::function<bool(const AttemptTask&, const std::string& why)> divert = nullptr;
  };
  explicit PathEvidence(const Parts& parts) : parts_(parts), pause_store_(parts) {}

  // For this node's attempts that have delivered mail, and those that have not.
  void OnDelivery(const AttemptTask& task, const AttemptReport& report);
  void OnVerdict(const AttemptTask& task, const AttemptFacts& facts, const AttemptVerdict& verdict);
  // For the attempts of all nodes, with the first recipient that each has ended.
  void OnRecorded(const queue::AttemptRecorded& attempt, const queue::RecipientFinal& recipient);
  // For the events of all queue groups: remembers which source has delivered to which mailbox.
  void NoteMailboxes(const std::vector<queue::Event>& events);
  // Mail bounces because two sources have refused it.
  void OnConfirmed(const PathView& view, const AttemptTask& task);

  PathView ViewOf(const AttemptTask& task) const;
  // Without `source`: from any.
  LastDelivery Delivered(const PathView& view, const std::optional<PathSource>& source) const;
  // When any node last delivered mail other than a DSN there.
  absl::Time LastTraffic(const PathView& view) const;
  // When a witness last delivered mail that the view's source was refused.
  absl::Time LastMove(const PathView& view) const;
  // Whether the last message that a witness has answered for was delivered.
  bool IsMoving(const PathView& view) const;
  // Whether another source has delivered to the mailbox within the last hour, and one can be asked.
  bool IsDeliveredElsewhere(const PathView& view, std::string_view mailbox) const;
  // The address among view.Witnesses() that has delivered last; empty if there is none.
  std::string BestOther(const PathView& view) const;
  // The series of the view's path, if it has reached the threshold and may yet lead to an action.
  std::optional<SeriesSummary> Suspicion(const PathView& view) const;
  // Whether the fault seems to be that of the whole relay, or of the route's next hop.
  bool IsRefusedEverywhere(const PathView& view) const;
  // Whether another pause for this attempt would name the wrong cause: a narrow one while the whole
  // path fails, or that of the whole next hop while only this source may. For a route with a
  // fallback, the series decides between the fallback and a pause.
  bool IsPremature(const AttemptTask& task, bool is_of_whole_hop) const;
  // The address from which this task is to be the witness's message; empty if it is not.
  std::string TakeWitness(const AttemptTask& task);
  // Makes the task the witness's message for the view's source. False: another one is under way.
  bool TakeTurn(const PathView& view, const AttemptTask& task);

  static constexpr absl::Duration kTickInterval = absl::Milliseconds(250);
  void Tick();

 private:
  struct Series : RefusalSeries {
    // Of the last refusal.
    std::string destination;
    queue::Originator mailer;
    std::string address;
    std::string reply;
    smtp::ReplyCause cause = smtp::ReplyCause::kUnknown;

    std::optional<absl::Time> witness_wanted;
    absl::Time retried = absl::InfinitePast();
    int retries = 0;
  };
  // What other sources have done with the mail that one source was refused.
  struct Witness {
    // The message that is under way.
    std::string queue_id;
    std::string destination;
    absl::Time taken = absl::InfinitePast();

    absl::Time delivered = absl::InfinitePast();
    size_t deliveries = 0;  // In a row, and since the source's own last delivery.
  };
  struct Hop {
    std::map<PathSource, LastDelivery> own;
    // Those of other nodes, by leader and local address.
    std::map<std::pair<NodeId, std::string>, LastDelivery> recorded;
    absl::Time last_traffic = absl::InfinitePast();
    std::string last_sender;
    std::map<PathSource, Series> series;
    std::map<PathSource, Witness> witnesses;
    // By receiver: when it last refused a message from two sources. The first three are kept.
    std::map<std::string, absl::Time> confirmed;
  };

  // Only the kind and the name of the hop.
  PathView HopOf(const PolicySnapshot& policy, const std::string& destination,
                 const std::string& sender) const;
  PathSource SourceOf(const AttemptTask& task, HopKind kind) const;
  SeriesSummary Summarize(const PathView& view, const Series& series,
                          const std::optional<PathSource>& source) const;
  // The series, if no source gets mail through, and one sender does not explain that.
  std::optional<SeriesSummary> AgainstHop(const PathView& view, const Series& series) const;
  const Witness* WitnessOf(const PathView& view) const;
  void EndTurn(const AttemptTask& task, const AttemptReport& report);
  // Earlier entries of Hop::confirmed are refuted, or have had their record.
  absl::Time ConfirmationsCountFrom(const PathView& view) const;
  // When the third receiver refused two sources; InfiniteFuture if fewer have.
  absl::Time RelayRefusedAt(const PathView& view) const;
  // Sets `result` in the task's refusals from other sources. Returns whether there are any.
  bool Compare(const PathView& view, const AttemptTask& task, absl::Time PathRefusal::* result);
  // Returns whether the series goes on.
  bool Review(const std::string& hop, const PathSource& source, Series& series);
  // Returns whether the comparison with another source is over, and has not blamed this one.
  bool CompareSources(const PathView& view, const SeriesSummary& sum, Series& series);
  void RetryOne(const PathView& view, Series& series);
  void RetryAll(Series& series);
  void PauseSource(const PathView& view, const Series& series);
  void ActOnHop(const PathView& view, const AttemptTask& sample, const Series& series);
  void Begin(const PathView& view, const Series& series, const PausedMail& mail);

  const Parts parts_;
  PauseStore pause_store_;
  std::map<std::string, Hop> hops_;
  RecentSuccesses mailboxes_;
};

}  // namespace holdfast::node
