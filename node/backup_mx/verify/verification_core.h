// node/backup_mx/verify/verification_core.h
// VerificationCore makes the decisions of recipient verification: how to answer RCPT, when to probe
// the primary, and what to learn or forget. Verifier does the I/O.
//
//   RcptDecision decision = core.Decide(domain, query, now);
//   if (decision.basis == RcptBasis::kProbe) {
//     ... send decision.plan to the primary ...
//     rows = core.Learn(domain, decision.plan, result, now);
//     decision = core.Conclude(domain, decision.plan, result);
//   }
//
// It promises: only a refusal of the address itself, by a trusted primary, yields 550. It deletes a
// confirmation only if the same probe finds another known address. A confirmation never expires by
// age. Nothing is learned from a primary that is not known to refuse a random address, nor
// from a backup host, which may lack its mailboxes.
// Threads: thread-compatible; pure.
// Limits:  see VerificationOptions; one small entry for each primary that was probed lately.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/backup_mx/verify/probe_rate.h"
#include "node/backup_mx/verify/probe_result.h"
#include "node/backup_mx/verify/refusal_cache.h"
#include "node/backup_mx/verify/verified_rows.h"

namespace holdfast::node {

struct VerificationOptions {
  absl::Duration probe_timeout = absl::Seconds(10);
  // After a probe has found the primary away, the next one waits this long.
  absl::Duration away_retry = absl::Seconds(5);
  // A primary that accepts every address is probed this often, to notice an outage.
  absl::Duration catch_all_probe_interval = absl::Seconds(5);
  absl::Duration refusal_lifetime = absl::Hours(1);
  size_t refusal_bytes_max = 16 << 20;
};

struct VerificationTime {
  absl::Time wall;            // For replicated rows.
  absl::Duration since_boot;  // For this node's own intervals.
};

struct VerificationFacts {
  std::string name;
  std::string primary;
  absl::Duration refresh;
  absl::Duration catch_all_interval;
  bool down = false;        // Deliveries fail, and node/backup_mx/outage probes the primary.
  bool distrusted = false;  // It may have returned without its mailboxes.
  std::optional<CatchAllCheck> check;
  std::string profile = {};
  bool returning = false;
  bool any_5xx = false;       // DomainProfile::verify_any_5xx.
  bool is_list_only = false;  // The primary is asked only about its own return paths.
  // For a subdomain: the hosted domain that includes it, and whether that has room for its rows.
  std::string parent = {};
  bool parent_has_room = true;
};

struct LocalPart {
  std::string spelling;  // For RCPT.
  std::string key;       // For the table.

  static LocalPart Of(std::string_view spelling);
  // "user" for "user+tag". nullopt: it has no extension.
  std::optional<LocalPart> Base(std::string_view delimiters) const;
};

struct AddressQuery {
  LocalPart address;
  std::optional<ConfirmedAddress> confirmed;
  std::optional<LocalPart> base;
  std::optional<ConfirmedAddress> base_confirmed;
  bool base_counts = false;  // The profile's recipient_delimiter admits the extension.
  bool ask_again = false;    // Ignore a cached refusal.

  // Without the confirmations. `delimiters` is the profile's recipient_delimiter.
  static AddressQuery Of(std::string_view spelling, std::string_view delimiters);
};

struct ProbePlan {
  std::vector<LocalPart> addresses;
  // The first address has an extension. The second, if present, is its base.
  bool extended = false;
  bool random = false;   // A random address follows the others.
  bool refresh = false;  // The addresses have rows.
  size_t witnesses = 0;  // The last addresses only show that the domain has mailboxes.
  std::optional<LocalPart> base = std::nullopt;  // Of the first address.
  // When the base of the first address was confirmed. Only a refusal outranks that.
  std::optional<absl::Time> covered_since = std::nullopt;
};

enum class RcptBasis {
  kProbe,  // Not decided yet.
  // Accept.
  kConfirmedEarlier,
  kConfirmedNow,
  kCatchAll,
  kAcceptedByBackup,
  // Accept within the domain's hourly limit.
  kPrimaryAway,
  // 550.
  kRefusedEarlier,
  kRefusedNow,
  // 451.
  kDistrusted,
  kUnclear,
  kProbeLimit,
  kNotAsked,
};

struct RcptDecision {
  RcptBasis basis = RcptBasis::kProbe;
  std::string detail = {};  // The primary's reply, or why there is none.
  absl::Time confirmed_at = {};
  ProbePlan plan = {};  // With kProbe.
};

class VerificationCore {
 public:
  explicit VerificationCore(const VerificationOptions& options)
      : options_(options),
        refusals_(options.refusal_bytes_max, options.refusal_lifetime),
        extensions_(options.refusal_bytes_max / 4, options.refusal_lifetime) {}

  // A result of kProbe is counted against the probe rate, and must be followed by Learn().
  RcptDecision Decide(const VerificationFacts& domain, const AddressQuery& query,
                      VerificationTime now);
  // The answer for the first address of the plan; never kProbe.
  static RcptDecision Conclude(const VerificationFacts& domain, const ProbePlan& plan,
                               const RcptProbeResult& result);

  // A probe that no client waits for: of confirmations that are due, if any, and of a random
  // address if that is due. nullopt: nothing is due, or the primary must not be asked now.
  // `known`: listed or confirmed addresses of the domain, from which it chooses witnesses.
  std::optional<ProbePlan> PlanUpkeep(const VerificationFacts& domain, std::vector<LocalPart> due,
                                      const std::vector<std::string>& known, VerificationTime now);
  // Takes the result of any probe. `domain` has the facts as of now.
  VerifiedRowChanges Learn(const VerificationFacts& domain, const ProbePlan& plan,
                           const RcptProbeResult& result, VerificationTime now);

  // The primary accepted mail for the address. nullopt: a random address must be probed first.
  static std::optional<VerifiedRowChanges> LearnDelivery(const VerificationFacts& domain,
                                                         const AddressQuery& query, absl::Time now);

  // The domain's catch-all check, if it is recent and about its present primary; else nullptr.
  static const CatchAllCheck* CurrentCheck(const VerificationFacts& domain, absl::Time now);
  // By the latest check of its present primary, however old.
  static bool AcceptsAll(const VerificationFacts& domain);
  static bool MayRefresh(const VerificationFacts& domain) {
    return !domain.down && !domain.distrusted && !domain.returning && !AcceptsAll(domain);
  }
  static bool IsDue(const VerificationFacts& domain, const ConfirmedAddress& confirmed,
                    absl::Time now) {
    return now - confirmed.at >= domain.refresh;
  }

  // Drops the state of primaries that were not probed lately.
  void Expire(absl::Duration now);

 private:
  // How a primary answers the probes of one profile, which determines their TLS and sender.
  struct Primary {
    absl::Duration probed = -absl::InfiniteDuration();
    absl::Duration answered = -absl::InfiniteDuration();
    std::optional<std::string> away;  // Why, if the last probe found it away.
    absl::Duration retry_at;          // With `away`.
  };

  // Counts a probe. False: the rate, or the pause after a failed probe, forbids it.
  bool BeginProbe(const VerificationFacts& domain, absl::Duration now);
  Primary& PrimaryOf(const VerificationFacts& domain) {
    return primaries_[{domain.primary, domain.profile}];
  }

  const VerificationOptions options_;
  RefusalCache refusals_;
  RefusalCache extensions_;  // The mailboxes for which the primary has accepted an extension.
  std::map<std::pair<std::string, std::string>, Primary> primaries_;
  std::map<std::string, ProbeRate> rates_;  // By primary.
};

}  // namespace holdfast::node
