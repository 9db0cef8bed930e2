// node/security/dkim/dkim_life.h
// The lifecycle of a domain's DKIM keys. It follows DNS, because a receiver that does not find a
// key's record may reject the mail, and caches the negative answer.
//
//   waiting   the record is not visible, or not for long enough. The older key signs
//   signing   the newest key whose record is visible everywhere. If the record disappears, the
//             key keeps signing, since resolvers have it cached, and the status shows a warning
//   retiring  another key signs. Mail in transit still needs the record
//   removed   an operator removed the key. Its record may be cached, so the selector stays reserved
//
// A record counts as published when all responding name servers of its zone return it or, if none
// can be queried, when the node's resolver does. A domain's first key signs as soon as its record
// is published. Later keys wait until negative caches have expired.
//
// Ed25519 keys have the same lifecycle, independently of RSA keys.
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/record.pb.h"

namespace holdfast::node {

struct DomainKey {
  std::string selector;
  record::DkimKey key;
  friend bool operator==(const DomainKey& a, const DomainKey& b) {
    return a.selector == b.selector && a.key.SerializeAsString() == b.key.SerializeAsString();
  }
};

// The result of looking up a key's record.
struct KeyLookup {
  enum Kind { kUnknown, kShown, kAbsent, kOther };
  Kind kind = kUnknown;
  // How long resolvers may cache the answer. With kShown: the previous answer; zero if unknown.
  absl::Duration remembered;
  std::string text;  // Describes what DNS returned instead.
  // Counts of the zone's authoritative servers; 0 if none answered.
  uint32_t servers_answered = 0;
  uint32_t servers_shown = 0;
};

// Combines the answers of the zone's authoritative servers and of the node's resolver. `by_cname`:
// the servers are those of the CNAME target's zone.
KeyLookup CombineLookups(const std::vector<KeyLookup>& servers, const KeyLookup& resolver,
                         bool by_cname);

struct DkimTimes {
  absl::Duration queue_time_max;  // Assumed retry period of other mail servers.
  // Negative caching time to assume if DNS reports none.
  absl::Duration remembered_default = absl::Hours(1);
  // How much longer than queue_time_max an old record is needed.
  absl::Duration margin = absl::Hours(7 * 24);
  // A key is deleted this long after its record is no longer needed.
  absl::Duration forget_after = absl::Hours(30 * 24);
};

// The next state of a domain's keys. Keys missing from the result are to be deleted. `lookups` has
// the lookup results by selector.
std::vector<DomainKey> NextKeys(std::vector<DomainKey> keys,
                                const std::map<std::string, KeyLookup>& lookups, absl::Time now,
                                const DkimTimes& times);

// The key's state after an operator removes it. nullopt if it never signed and can be deleted.
std::optional<record::DkimKey> RemovedKey(record::DkimKey key, absl::Time now,
                                          const DkimTimes& times);
// Drops removed keys.
std::vector<DomainKey> KeysInUse(std::vector<DomainKey> keys);

// The interval until the next lookup. New keys are checked often, but not immediately: an early
// query would make the resolver cache a negative answer.
inline constexpr absl::Duration kFirstDkimCheck = absl::Minutes(1);
absl::Duration NextDkimCheck(const record::DkimKey& key, absl::Time now);
// Whether background checks may query the resolver in addition to the authoritative servers. While
// this is false, the resolver has no negative answer cached when the operator first checks.
bool MayAskResolver(const record::DkimKey& key, absl::Time now);

// The two selectors that alternate with CNAME delegation (dkim_publish.h).
std::array<std::string_view, 2> DkimTurns(record::DkimKey::Algorithm algorithm);

// The selector for a domain's next key: "hf2612" in December 2026 ("hf2612e" for Ed25519), with a
// suffix if that is taken. With a CNAME zone, hf1 and hf2 alternate, so that the domain's owner
// publishes only once; the result is empty while both records are still needed.
std::string NextSelector(const std::vector<DomainKey>& keys, record::DkimKey::Algorithm algorithm,
                         bool by_cname, absl::Time now);

// Status text: "no record for 3 days; hf2606 signs meanwhile", "keep its record until 30 Dec".
std::string DescribeKey(const DomainKey& key, const std::vector<DomainKey>& keys, absl::Time now);

}  // namespace holdfast::node
