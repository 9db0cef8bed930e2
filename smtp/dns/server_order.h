// smtp/dns/server_order.h
// ServerOrder decides the failover of one DNS query across the name servers, as in resolv.conf(5):
// the next server is queried only if the previous one gives no answer. It does no I/O
// (unbound_resolver.h does).
//
//   NXDOMAIN and NODATA are final answers, so that a second server cannot contradict a first one
//   that knows the internal names. After SERVFAIL or REFUSED the next server is queried at once, as
//   in glibc. After `patience` without a reply the next server is queried too, but a late reply
//   still counts if it is the first.
//
//   A server that has been unresponsive recently (`silent`) gets only `patience_with_silent` before
//   the next one is queried, whose records are then accepted. A negative answer is accepted only
//   after the full `patience`, because the silent server may just have recovered.
//
// Threads: thread-compatible; pure. Times are relative to the start of the query.
// Limits:  one state for each server.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <optional>
#include <vector>

namespace holdfast::smtp {

class ServerOrder {
 public:
  enum class Verdict {
    kRecords,
    kNothing,  // No such name, or no such records.
    kUnable,   // Failed, refused, timed out or unreachable.
  };
  struct Patience {
    absl::Duration patience = absl::Seconds(5);
    absl::Duration patience_with_silent = absl::Milliseconds(300);
  };

  // `silent`: one flag per server, in query order. Must not be empty.
  ServerOrder(std::vector<bool> silent, const Patience& patience);

  // The next server to ask at `now`; call until there is none. It counts as asked.
  std::optional<size_t> Next(absl::Duration now);
  void OnAnswer(size_t server, Verdict verdict);

  // The server whose answer applies; the last one if all failed. nullopt if undecided.
  std::optional<size_t> Decided(absl::Duration now) const;
  // When to call Next() and Decided() again if no answer arrives. May be infinite.
  absl::Duration NextCheck(absl::Duration now) const;
  // Whether the server was queried and did not answer within `patience`.
  bool Missed(size_t server, absl::Duration now) const;

 private:
  struct Server {
    absl::Duration until_next;  // Delay before the next server is queried.
    std::optional<absl::Duration> asked;
    std::optional<Verdict> verdict;
  };

  bool HadItsTurn(const Server& server, absl::Duration now) const;

  const absl::Duration patience_;
  std::vector<Server> servers_;
};

}  // namespace holdfast::smtp
