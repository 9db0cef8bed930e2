#include "node/security/dkim/dkim_life.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

using record::DkimKey;

// Resolvers cache nothing for longer, whatever the TTL.
constexpr absl::Duration kRememberedMax = absl::Hours(24);

absl::Time At(int64_t us) { return absl::FromUnixMicros(us); }

std::string Day(absl::Time time) { return absl::FormatTime("%d %b %Y", time, absl::UTCTimeZone()); }

std::string InWords(absl::Duration time) {
  const auto count = [](int64_t number, std::string_view unit) {
    return format("{} {}{}", number, unit, number == 1 ? "" : "s");
  };
  const int64_t minutes = std::max<int64_t>(absl::ToInt64Minutes(time), 0);
  if (minutes >= 2 * 24 * 60) return count(minutes / (24 * 60), "day");
  if (minutes >= 2 * 60) return count(minutes / 60, "hour");
  return count(minutes, "minute");
}

void ApplyLookup(const KeyLookup& lookup, absl::Time now, DkimKey* key) {
  if (lookup.kind == KeyLookup::kUnknown) return;
  key->set_servers_answered(lookup.servers_answered);
  key->set_servers_shown(lookup.servers_shown);
  const auto seconds =
      static_cast<uint32_t>(absl::ToInt64Seconds(std::min(lookup.remembered, kRememberedMax)));
  if (lookup.kind == KeyLookup::kShown) {
    if (key->remembered_seconds() == 0) key->set_remembered_seconds(seconds);
    if (key->shown_us() == 0) key->set_shown_us(absl::ToUnixMicros(now));
    key->clear_missing_us();
    key->clear_found();
    return;
  }
  if (key->missing_us() == 0) key->set_missing_us(absl::ToUnixMicros(now));
  key->clear_shown_us();
  key->set_found(lookup.text);
  key->set_remembered_seconds(std::max(key->remembered_seconds(), seconds));
}

// The estimated time from which all resolvers see the record.
absl::Time SeenByAll(const DkimKey& key, const DkimTimes& times) {
  if (key.shown_us() == 0) return absl::InfiniteFuture();
  return At(key.shown_us()) + (key.remembered_seconds() == 0
                                   ? times.remembered_default
                                   : absl::Seconds(key.remembered_seconds()));
}

void Enter(DkimKey::State state, absl::Time now, DkimKey* key) {
  key->set_state(state);
  key->set_since_us(absl::ToUnixMicros(now));
}

DomainKey* Signing(std::vector<DomainKey>& keys, DkimKey::Algorithm algorithm) {
  const auto found = std::find_if(keys.begin(), keys.end(), [algorithm](const DomainKey& one) {
    return one.key.state() == DkimKey::SIGNING && one.key.algorithm() == algorithm;
  });
  return found == keys.end() ? nullptr : &*found;
}

// The newest key that is ready to sign, if it is newer than the signing key.
DomainKey* Successor(std::vector<DomainKey>& keys, DkimKey::Algorithm algorithm,
                     const DomainKey* signing, absl::Time now, const DkimTimes& times) {
  DomainKey* best = nullptr;
  for (DomainKey& one : keys) {
    if (one.key.state() != DkimKey::WAITING || one.key.shown_us() == 0 ||
        one.key.algorithm() != algorithm) {
      continue;
    }
    if (signing != nullptr &&
        (one.key.created_us() <= signing->key.created_us() || SeenByAll(one.key, times) > now)) {
      continue;
    }
    if (best == nullptr || one.key.created_us() > best->key.created_us()) best = &one;
  }
  return best;
}

// The key has stopped signing.
bool IsOver(const DkimKey& key) {
  return key.state() == DkimKey::RETIRING || key.state() == DkimKey::REMOVED;
}

bool IsNeeded(const DomainKey& key, absl::Time now) {
  return !IsOver(key.key) || now < At(key.key.needed_until_us());
}

int64_t NeededUntil(absl::Time now, const DkimTimes& times) {
  return absl::ToUnixMicros(now + times.queue_time_max + times.margin);
}

// "found on 1 of 2 name servers"; empty if none answered.
std::string OnServers(const DkimKey& key) {
  if (key.servers_answered() == 0) return "";
  return format("found on {} of {} name server{}", key.servers_shown(), key.servers_answered(),
                key.servers_answered() == 1 ? "" : "s");
}

}  // namespace

KeyLookup CombineLookups(const std::vector<KeyLookup>& servers, const KeyLookup& resolver,
                         bool by_cname) {
  KeyLookup all;
  absl::Duration remembered;
  for (const KeyLookup& one : servers) {
    if (one.kind == KeyLookup::kUnknown) continue;
    ++all.servers_answered;
    if (one.kind == KeyLookup::kShown) {
      ++all.servers_shown;
      continue;
    }
    // A wrong record is more informative than a missing one.
    if (all.kind != KeyLookup::kOther) {
      all.kind = one.kind;
      all.text = one.text;
    }
    remembered = std::max(remembered, one.remembered);
  }
  all.remembered = remembered;
  const bool everywhere = all.servers_shown == all.servers_answered;
  if (everywhere) all.kind = KeyLookup::kShown;
  // The zone's servers do not have the record if it is delegated to another zone, but a resolver
  // still finds it.
  const bool elsewhere = all.servers_shown == 0 && resolver.kind == KeyLookup::kShown;
  const bool not_referred = by_cname && everywhere && resolver.kind != KeyLookup::kShown;
  return all.servers_answered == 0 || elsewhere || not_referred ? resolver : all;
}

std::vector<DomainKey> NextKeys(std::vector<DomainKey> keys,
                                const std::map<std::string, KeyLookup>& lookups, absl::Time now,
                                const DkimTimes& times) {
  for (DomainKey& one : keys) {
    if (const auto lookup = lookups.find(one.selector); lookup != lookups.end()) {
      ApplyLookup(lookup->second, now, &one.key);
    }
  }
  for (const DkimKey::Algorithm algorithm : {DkimKey::RSA, DkimKey::ED25519}) {
    DomainKey* const signing = Signing(keys, algorithm);
    DomainKey* const next = Successor(keys, algorithm, signing, now, times);
    if (next == nullptr) continue;
    if (signing != nullptr) {
      Enter(DkimKey::RETIRING, now, &signing->key);
      signing->key.set_needed_until_us(NeededUntil(now, times));
    }
    Enter(DkimKey::SIGNING, now, &next->key);
  }
  std::erase_if(keys, [&](const DomainKey& one) {
    return IsOver(one.key) && now >= At(one.key.needed_until_us()) + times.forget_after;
  });
  return keys;
}

std::optional<DkimKey> RemovedKey(DkimKey key, absl::Time now, const DkimTimes& times) {
  if (key.state() == DkimKey::WAITING) return std::nullopt;
  if (key.state() == DkimKey::SIGNING) key.set_needed_until_us(NeededUntil(now, times));
  Enter(DkimKey::REMOVED, now, &key);
  return key;
}

std::vector<DomainKey> KeysInUse(std::vector<DomainKey> keys) {
  std::erase_if(keys, [](const DomainKey& one) { return one.key.state() == DkimKey::REMOVED; });
  return keys;
}

absl::Duration NextDkimCheck(const DkimKey& key, absl::Time now) {
  if (key.state() != DkimKey::WAITING) {
    return key.missing_us() == 0 ? absl::Hours(1) : absl::Minutes(10);
  }
  return std::clamp((now - At(key.created_us())) / 10, kFirstDkimCheck, absl::Hours(1));
}

bool MayAskResolver(const DkimKey& key, absl::Time now) {
  constexpr auto kTimeToPublish = absl::Hours(1);
  // With a CNAME zone, only the resolver shows that the domain's CNAME points to the record.
  return key.state() != DkimKey::WAITING || !key.cname_zone().empty() ||
         now - At(key.created_us()) >= kTimeToPublish;
}

std::array<std::string_view, 2> DkimTurns(DkimKey::Algorithm algorithm) {
  if (algorithm == DkimKey::ED25519) return {"hf1e", "hf2e"};
  return {"hf1", "hf2"};
}

std::string NextSelector(const std::vector<DomainKey>& keys, DkimKey::Algorithm algorithm,
                         bool by_cname, absl::Time now) {
  const auto holder_of = [&keys](std::string_view selector) {
    return std::find_if(keys.begin(), keys.end(),
                        [&](const DomainKey& one) { return one.selector == selector; });
  };
  if (by_cname) {
    for (const std::string_view turn : DkimTurns(algorithm)) {
      const auto holder = holder_of(turn);
      if (holder == keys.end() || !IsNeeded(*holder, now)) return std::string(turn);
    }
    return "";
  }
  const std::string month = absl::FormatTime("hf%y%m", now, absl::UTCTimeZone()) +
                            (algorithm == DkimKey::ED25519 ? "e" : "");
  std::string selector = month;
  for (int more = 2; holder_of(selector) != keys.end(); ++more) {
    selector = format("{}-{}", month, more);
  }
  return selector;
}

std::string DescribeKey(const DomainKey& key, const std::vector<DomainKey>& keys, absl::Time now) {
  const DkimKey& one = key.key;
  const std::string on_servers = OnServers(one);
  std::string missing;
  if (one.missing_us() != 0) {
    missing = one.found().empty() ? "no record" : one.found();
    if (one.servers_shown() != 0) missing = on_servers;
    const absl::Duration since = now - At(one.missing_us());
    if (since >= absl::Minutes(1)) missing += format(" for {}", InWords(since));
  }
  if (one.state() == DkimKey::SIGNING) {
    if (!missing.empty()) return missing + ": receivers may reject its mail";
    return on_servers.empty() ? "its record is published" : on_servers;
  }
  if (one.state() == DkimKey::RETIRING) {
    if (!IsNeeded(key, now)) return "its record can be removed";
    return format("keep its record until {}{}", Day(At(one.needed_until_us())),
                  missing.empty() ? "" : "; " + missing);
  }
  const auto signing = std::find_if(keys.begin(), keys.end(), [&one](const DomainKey& other) {
    return other.key.state() == DkimKey::SIGNING && other.key.algorithm() == one.algorithm();
  });
  if (signing != keys.end() && signing->key.created_us() >= one.created_us()) {
    return format("not needed: {} is newer", signing->selector);
  }
  std::string text = missing;
  if (text.empty()) {
    text = one.shown_us() == 0
               ? "its record has not been checked yet"
               : format("{}, and DNS caches expire in {}",
                        on_servers.empty() ? "its record is published" : on_servers,
                        InWords(SeenByAll(one, DkimTimes()) - now + absl::Minutes(1)));
  }
  return signing == keys.end() ? text : format("{}; {} signs meanwhile", text, signing->selector);
}

}  // namespace holdfast::node
