// node/security/dkim/dkim_watch.h
// DkimWatch checks the DNS records of the cluster's DKIM keys and advances their lifecycle
// (dkim_life.h). The control group's leader checks periodically; any node checks on request.
//
// Threads:  thread-safe. Look() waits for DNS and the log.
// Lifetime: everything in Parts outlives it. Call Stop() before the io contexts stop, and destroy
//           it before them.
// Limits:   at most kLookupsMax keys are looked up concurrently.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "node/common/problem.h"
#include "node/replication/env/duties.h"
#include "node/replication/records/record_store.h"
#include "node/security/dkim/dkim_life.h"
#include "smtp/dns/resolver.h"
#include "smtp/dns/zone_servers.h"

namespace holdfast::node {

class DkimWatch {
 public:
  static constexpr size_t kLookupsMax = 50;

  struct Parts {
    RecordStore& records;
    const Clock& clock;
    boost::asio::any_io_executor executor;  // The resolver's.
    std::unique_ptr<smtp::Resolver> resolver;
    // Authoritative servers of the domains' zones. If null, only the resolver is queried.
    std::unique_ptr<smtp::ZoneServers> name_servers;
    // Whether this node runs the periodic checks.
    std::function<DkimTimes()> times;
  };
  explicit DkimWatch(Parts parts);
  ~DkimWatch();

  void AddDuty(Duties& duties);
  // Checks these domains now. Returns the failed lookups, each with its reason.
  absl::StatusOr<std::vector<std::string>> Look(const std::vector<std::string>& domains,
                                                const std::string& actor, absl::Time deadline);
  // Whether DNS has a key under this name. False if there is no answer by `deadline`.
  bool IsPublished(const std::string& domain, const std::string& selector, absl::Time deadline);
  DkimTimes times() const { return parts_.times(); }
  // Cancels a check in progress.
  void Stop();

 private:
  struct Domain;
  struct Answers;
  struct Question;

  void InspectDue();
  // Looks up the wanted keys and commits the resulting changes. `domains` was read from `records`.
  absl::Status Follow(const RecordSnapshot& records, std::vector<Domain> domains,
                      const std::string& actor, absl::Time deadline,
                      std::vector<std::string>* unanswered);
  void Ask(std::vector<Domain>& domains, std::vector<std::string>* unanswered);
  // If `name` is empty, the resolver is not queried.
  Answers Send(std::string name, std::string text_at);
  // Waits for the answers. False if the node is stopping.
  bool Arrived(const Answers& answers) const;
  void TakeAnswers(std::vector<Question> questions, std::vector<std::string>* unanswered);

  const Parts parts_;
  std::atomic<bool> stopping_{false};
  std::map<std::string, absl::Time> due_;  // By record, on `context_`.
  ThreadContext context_;
};

// Evaluates a TXT answer as the record for this key.
KeyLookup EvaluateKeyAnswer(const smtp::TextAnswer& answer, std::string_view public_key);

// A nonexistent sibling of the record's name. Its negative TTL is the time for which resolvers may
// have cached the absence of the record itself.
std::string NameBeside(std::string_view record_name);
// The negative TTL in the answers for that name. Zero if no server answered.
absl::Duration RememberedOf(const std::vector<smtp::TextAnswer>& servers,
                            const smtp::TextAnswer& resolver);

// Whether DNS lacks a record that receivers need to verify mail signed with this key.
bool LacksRecord(const record::DkimKey& key, absl::Time now);
// One for each missing record, up to a limit, followed by a count of the rest.
std::vector<Problem> DkimProblems(const RecordSnapshot& records, absl::Time now);

}  // namespace holdfast::node
