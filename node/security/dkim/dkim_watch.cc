#include "node/security/dkim/dkim_watch.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <future>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/log.h"
#include "base/text.h"
#include "node/security/dkim/dkim_publish.h"
#include "node/security/dkim/dkim_records.h"
#include "smtp/dkim/dkim_key.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kRoundInterval = absl::Seconds(10);
constexpr absl::Duration kRoundTimeout = absl::Seconds(5);  // For committing a change.
constexpr std::chrono::milliseconds kPause(50);
// Keys written per log entry.
constexpr size_t kEditsMax = 100;
constexpr size_t kWarningsMax = 5;

boost::asio::awaitable<smtp::TextAnswer> LookUp(smtp::Resolver& resolver, std::string name) {
  smtp::TextAnswer answer = co_await resolver.LookupTxt(std::move(name));
  co_return answer;
}

// The answer must not hide a record that is published a moment later.
boost::asio::awaitable<smtp::TextAnswer> LookUpInOtherCache(smtp::Resolver& resolver,
                                                            std::string name) {
  smtp::TextAnswer answer = co_await resolver.ForConfiguredHosts().LookupTxt(std::move(name));
  co_return answer;
}

boost::asio::awaitable<std::vector<smtp::TextAnswer>> LookUpEverywhere(smtp::ZoneServers* servers,
                                                                       std::string name) {
  std::vector<smtp::TextAnswer> answers;
  if (servers != nullptr) answers = co_await servers->LookupTxt(std::move(name));
  co_return answers;
}

// Polls, because answers never arrive once the node is stopping. Returns false in that case.
template <typename Answer>
bool WaitFor(const std::future<Answer>& answer, const std::atomic<bool>& stopping) {
  while (answer.wait_for(kPause) != std::future_status::ready) {
    if (stopping) return false;
  }
  return true;
}

void LogChange(const std::string& domain, const DomainKey& before, const DomainKey& after) {
  const auto log = [&](std::string_view event) {
    Log(LogLevel::kInfo, event, {{"domain", domain}, {"selector", after.selector}});
  };
  if (before.key.state() != after.key.state()) {
    log(after.key.state() == record::DkimKey::SIGNING ? "dkim_signs" : "dkim_retires");
  }
  if (after.key.state() == record::DkimKey::WAITING) return;
  const bool missed = before.key.missing_us() != 0;
  const bool misses = after.key.missing_us() != 0;
  if (misses && !missed) {
    Log(LogLevel::kWarn, "dkim_record_missing",
        {{"domain", domain}, {"selector", after.selector}, {"found", after.key.found()}});
  } else if (missed && !misses) {
    log("dkim_record_back");
  }
}

// libunbound caps negative TTLs at one hour, whatever the zone says. Other resolvers cache them for
// up to three (RFC 2308 section 5).
absl::Duration RememberedByOthers(const smtp::TextAnswer& answer) {
  const bool may_be_cut = answer.status != smtp::DnsStatus::kOk && answer.ttl >= absl::Minutes(59);
  return may_be_cut ? std::max(answer.ttl, absl::Hours(3)) : answer.ttl;
}

struct KeyRecordTags {
  // Whether a tag with a colon-separated list has this item.
  bool Lists(const std::string& name, std::string_view item) const {
    const auto tag = values.find(name);
    if (tag == values.end()) return false;
    const std::vector<std::string> items = absl::StrSplit(tag->second, ':');
    return std::find(items.begin(), items.end(), item) != items.end();
  }
  std::string ValueOr(const std::string& name, std::string_view absent) const {
    const auto tag = values.find(name);
    return tag == values.end() ? std::string(absent) : tag->second;
  }

  std::map<std::string, std::string> values;  // Without white space.
  bool malformed = false;
};

std::string TagValue(std::string_view text) {
  std::string value(text);
  std::erase_if(value, IsBlankOrLineEnd);
  return value;
}

// RFC 6376 3.2: only the last tag may be empty, and none may be repeated.
KeyRecordTags ReadKeyRecordTags(std::string_view text) {
  KeyRecordTags tags;
  for (text = Trimmed(text); !text.empty();) {
    const std::string_view tag = text.substr(0, text.find(';'));
    text.remove_prefix(std::min(tag.size() + 1, text.size()));
    const size_t equals = tag.find('=');
    const std::string_view name = Trimmed(tag.substr(0, equals));
    const bool is_tag = equals != std::string_view::npos && !name.empty() &&
                        absl::ascii_isalpha(static_cast<unsigned char>(name.front()));
    if (!is_tag || !tags.values.emplace(name, TagValue(tag.substr(equals + 1))).second) {
      tags.malformed = true;
    }
  }
  return tags;
}

// `found` is what p= has in place of `wanted`.
std::string DescribeOtherKey(std::string_view found, std::string_view wanted) {
  if (found.empty()) return "a record without a key";
  if (wanted.starts_with(found)) return "a record that is cut off";
  if (found.starts_with(wanted)) return "a record with extra text after the key";
  // A SubjectPublicKeyInfo is a short header followed by the bare key. Verifiers expect the header
  // for RSA, although RFC 6376 3.6.1 names the bare key, and no header for Ed25519 (RFC 8463 4.2).
  constexpr size_t kHeaderBytesMax = 24;
  const auto wraps = [](std::string_view outer, std::string_view inner) {
    return !inner.empty() && outer.size() > inner.size() && outer.ends_with(inner) &&
           outer.size() - inner.size() <= kHeaderBytesMax;
  };
  std::string theirs;
  std::string ours;
  if (!absl::Base64Unescape(ToAbsl(found), &theirs) ||
      !absl::Base64Unescape(ToAbsl(wanted), &ours)) {
    return "another key";
  }
  if (wraps(ours, theirs)) return "the right key in PKCS#1 form, which most verifiers cannot read";
  if (wraps(theirs, ours)) return "the right key in DER form, which verifiers cannot read";
  return "another key";
}

// Why verifiers cannot check signatures of this key with the record (RFC 6376 3.6.1), as a phrase
// that names what DNS has. Empty if they can.
std::string KeyRecordProblem(std::string_view record_text, std::string_view public_key) {
  constexpr size_t kEd25519Base64Bytes = 44;  // No RSA key is as short.
  const std::string_view kind = public_key.size() == kEd25519Base64Bytes ? "ed25519" : "rsa";
  const KeyRecordTags tags = ReadKeyRecordTags(record_text);
  const std::string found = smtp::PublicKeyIn(record_text);
  if (found != public_key) return DescribeOtherKey(found, public_key);
  if (tags.malformed) return "a record with a malformed or repeated tag";
  if (tags.ValueOr("v", "DKIM1") != "DKIM1") return "a record whose v= is not DKIM1";
  if (tags.ValueOr("k", "rsa") != kind) return format("a record without k={}", kind);
  if (tags.values.contains("h") && !tags.Lists("h", "sha256")) {
    return "a record whose h= does not list sha256";
  }
  if (tags.values.contains("s") && !tags.Lists("s", "*") && !tags.Lists("s", "email")) {
    return "a record whose s= does not list email";
  }
  // RFC 6376 dropped g=, but Mail::DKIM still compares it with i=, which our signatures lack.
  if (tags.ValueOr("g", "*") != "*") return "a record whose g= restricts the senders";
  return "";
}

}  // namespace

// A domain's keys and the lookup results of those that were due.
struct DkimWatch::Domain {
  std::string name;
  std::vector<DomainKey> keys;
  std::set<std::string> wanted;  // Selectors.
  std::map<std::string, KeyLookup> lookups;
};

KeyLookup EvaluateKeyAnswer(const smtp::TextAnswer& answer, std::string_view public_key) {
  KeyLookup lookup;
  if (answer.status == smtp::DnsStatus::kNxDomain || answer.status == smtp::DnsStatus::kNoData) {
    lookup.kind = KeyLookup::kAbsent;
    lookup.remembered = RememberedByOthers(answer);
    return lookup;
  }
  if (answer.status != smtp::DnsStatus::kOk) {
    lookup.text = answer.why;
    return lookup;
  }
  lookup.text = answer.records.size() > 1
                    ? format("{} TXT records instead of one", answer.records.size())
                    : KeyRecordProblem(answer.records.front(), public_key);
  lookup.kind = lookup.text.empty() ? KeyLookup::kShown : KeyLookup::kOther;
  if (lookup.kind != KeyLookup::kShown) lookup.remembered = answer.ttl;
  return lookup;
}

std::string NameBeside(std::string_view record_name) {
  const size_t end = std::min(record_name.find('.'), record_name.size());
  return format("{}-none{}", record_name.substr(0, end), record_name.substr(end));
}

absl::Duration RememberedOf(const std::vector<smtp::TextAnswer>& servers,
                            const smtp::TextAnswer& resolver) {
  absl::Duration longest;
  const auto take = [&longest](const smtp::TextAnswer& answer) {
    const bool is_answer = !smtp::IsUnknown(answer.status);
    if (is_answer) longest = std::max({longest, RememberedByOthers(answer), absl::Seconds(1)});
  };
  for (const smtp::TextAnswer& answer : servers) take(answer);
  if (longest == absl::ZeroDuration()) take(resolver);
  return longest;
}

DkimWatch::DkimWatch(Parts parts) : parts_(std::move(parts)), context_("hf-dkim", 1) {}

DkimWatch::~DkimWatch() { Stop(); }

void DkimWatch::Stop() {
  stopping_ = true;
  context_.Stop();
}

void DkimWatch::AddDuty(Duties& duties) {
  duties.Add({.name = "dkim_keys",
              .context = context_,
              .interval = kRoundInterval,
              .leader_of = kControlGroup,
              .pass = [this](const DutyPass&) { InspectDue(); }});
}

void DkimWatch::InspectDue() {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const absl::Time now = parts_.clock.Now();
  std::map<std::string, absl::Time> due;
  std::vector<Domain> domains;
  const std::span<const RecordRow> all = records->All(kDkimKind);
  for (auto row = all.begin(); row != all.end();) {
    const std::string name = DkimNameOf(row->name).domain;
    const std::span<const RecordRow> rows = DkimKeysOf(*records, name);
    Domain domain{name, DomainKeys(*records, name), {}, {}};
    for (size_t i = 0; i < rows.size(); ++i) {
      const record::DkimKey& key = domain.keys[i].key;
      if (key.state() == record::DkimKey::REMOVED) continue;
      const auto known = due_.find(rows[i].name);
      absl::Time next = known != due_.end()
                            ? known->second
                            : absl::FromUnixMicros(key.created_us()) + kFirstDkimCheck;
      if (next <= now) {
        domain.wanted.insert(domain.keys[i].selector);
        next = now + NextDkimCheck(key, now);
      }
      due[rows[i].name] = next;
    }
    // Included even without a lookup: a waiting key's delay may have ended.
    domains.push_back(std::move(domain));
    row += static_cast<std::ptrdiff_t>(std::max<size_t>(rows.size(), 1));
  }
  due_ = std::move(due);
  const absl::Status followed =
      Follow(*records, std::move(domains), "the node that leads the control group",
             now + kRoundTimeout, nullptr);
  if (followed.ok() || stopping_) return;
  // The results were not saved, so repeat the lookups soon.
  for (auto& [name, next] : due_) next = std::min(next, now + kFirstDkimCheck);
  Log(LogLevel::kWarn, "dkim_not_followed", {{"reason", Message(followed)}});
}

absl::StatusOr<std::vector<std::string>> DkimWatch::Look(const std::vector<std::string>& domains,
                                                         const std::string& actor,
                                                         absl::Time deadline) {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  std::vector<Domain> wanted;
  for (const std::string& name : domains) {
    Domain domain{name, DomainKeys(*records, name), {}, {}};
    for (const DomainKey& key : KeysInUse(domain.keys)) domain.wanted.insert(key.selector);
    wanted.push_back(std::move(domain));
  }
  std::vector<std::string> unanswered;
  HOLDFAST_RETURN_IF_ERROR(Follow(*records, std::move(wanted), actor, deadline, &unanswered));
  return unanswered;
}

// The answers for one name, from the node's resolver and from all name servers of its zone.
struct DkimWatch::Answers {
  smtp::TextAnswer Resolver() { return resolver.valid() ? resolver.get() : smtp::TextAnswer(); }

  std::future<smtp::TextAnswer> resolver;  // Invalid if the resolver was not queried.
  std::future<std::vector<smtp::TextAnswer>> servers;
};

struct DkimWatch::Question {
  Domain& domain;
  const DomainKey& key;
  std::string name;
  std::string text_at;  // The TXT record's name; differs from `name` with a CNAME zone.
  Answers answers;
};

DkimWatch::Answers DkimWatch::Send(std::string name, std::string text_at) {
  Answers answers;
  if (!name.empty()) {
    answers.resolver = boost::asio::co_spawn(
        parts_.executor, LookUp(*parts_.resolver, std::move(name)), boost::asio::use_future);
  }
  answers.servers = boost::asio::co_spawn(
      parts_.executor, LookUpEverywhere(parts_.name_servers.get(), std::move(text_at)),
      boost::asio::use_future);
  return answers;
}

bool DkimWatch::IsPublished(const std::string& domain, const std::string& selector,
                            absl::Time deadline) {
  if (parts_.clock.Now() >= deadline) return false;
  const std::string name = format("{}._domainkey.{}", selector, domain);
  const auto arrives = [&](const auto& answer) {
    return answer.wait_for(absl::ToChronoMilliseconds(deadline - parts_.clock.Now())) ==
           std::future_status::ready;
  };
  // The resolver comes last, because a forwarder would cache the absence of the new key's record.
  std::future<std::vector<smtp::TextAnswer>> servers = Send("", name).servers;
  if (!arrives(servers)) return false;
  std::vector<smtp::TextAnswer> answers = servers.get();
  const auto is_unknown = [](const auto& one) {
    return EvaluateKeyAnswer(one, "").kind == KeyLookup::kUnknown;
  };
  if (std::ranges::all_of(answers, is_unknown)) {
    auto cached = boost::asio::co_spawn(parts_.executor, LookUpInOtherCache(*parts_.resolver, name),
                                        boost::asio::use_future);
    if (arrives(cached)) answers.push_back(cached.get());
  }
  const auto has_key = [](const std::string& text) { return text.contains("p="); };
  return std::ranges::any_of(
      answers, [&](const auto& one) { return std::ranges::any_of(one.records, has_key); });
}

bool DkimWatch::Arrived(const Answers& answers) const {
  return (!answers.resolver.valid() || WaitFor(answers.resolver, stopping_)) &&
         WaitFor(answers.servers, stopping_);
}

void DkimWatch::TakeAnswers(std::vector<Question> questions, std::vector<std::string>* unanswered) {
  std::vector<std::pair<KeyLookup*, Answers>> beside;
  for (Question& question : questions) {
    if (!Arrived(question.answers)) return;
    const record::DkimKey& key = question.key.key;
    std::vector<KeyLookup> servers;
    for (const smtp::TextAnswer& answer : question.answers.servers.get()) {
      servers.push_back(EvaluateKeyAnswer(answer, key.public_key()));
    }
    KeyLookup& lookup = question.domain.lookups[question.key.selector];
    lookup =
        CombineLookups(servers, EvaluateKeyAnswer(question.answers.Resolver(), key.public_key()),
                       !key.cname_zone().empty());
    if (lookup.kind == KeyLookup::kUnknown && unanswered != nullptr) {
      unanswered->push_back(format("{}: {}", question.name, lookup.text));
    }
    const bool is_unrecorded =
        key.state() == record::DkimKey::WAITING && key.remembered_seconds() == 0;
    if (lookup.kind != KeyLookup::kShown || !is_unrecorded) continue;
    const std::string name = NameBeside(question.text_at);
    beside.emplace_back(&lookup, Send(name, name));
  }
  for (auto& [lookup, answers] : beside) {
    if (!Arrived(answers)) return;
    lookup->remembered = RememberedOf(answers.servers.get(), answers.Resolver());
  }
}

void DkimWatch::Ask(std::vector<Domain>& domains, std::vector<std::string>* unanswered) {
  const bool by_person = unanswered != nullptr;
  const absl::Time now = parts_.clock.Now();
  std::vector<Question> questions;
  for (Domain& domain : domains) {
    for (const DomainKey& key : domain.keys) {
      if (!domain.wanted.contains(key.selector)) continue;
      // The TXT record comes last, after the CNAME records.
      const std::string text_at =
          RecordsToPublish({domain.name, key.selector}, key.key).back().name;
      const std::string name = format("{}._domainkey.{}", key.selector, domain.name);
      const bool at_resolver = by_person || MayAskResolver(key.key, now);
      questions.push_back({domain, key, name, text_at, Send(at_resolver ? name : "", text_at)});
      if (questions.size() == kLookupsMax) TakeAnswers(std::exchange(questions, {}), unanswered);
      if (stopping_) return;
    }
  }
  TakeAnswers(std::move(questions), unanswered);
}

absl::Status DkimWatch::Follow(const RecordSnapshot& records, std::vector<Domain> domains,
                               const std::string& actor, absl::Time deadline,
                               std::vector<std::string>* unanswered) {
  Ask(domains, unanswered);
  if (stopping_) return absl::CancelledError("the node is stopping");
  const absl::Time now = parts_.clock.Now();
  const DkimTimes times = parts_.times();
  std::vector<RecordEdit> edits;
  std::vector<std::function<void()>> logs;
  const auto write = [&]() -> absl::Status {
    if (edits.empty()) return absl::OkStatus();
    HOLDFAST_RETURN_IF_ERROR(parts_.records.Change(
        edits, {actor, "dkim follow", "", format("{} and others: {}", edits[0].name, edits.size())},
        std::max(deadline, parts_.clock.Now() + kRoundTimeout)));
    for (const auto& log : logs) log();
    edits.clear();
    logs.clear();
    return absl::OkStatus();
  };
  for (const Domain& domain : domains) {
    const std::vector<DomainKey> next = NextKeys(domain.keys, domain.lookups, now, times);
    for (const DomainKey& before : domain.keys) {
      const auto after = std::find_if(next.begin(), next.end(), [&](const DomainKey& one) {
        return one.selector == before.selector;
      });
      if (after != next.end() && *after == before) continue;
      const std::string name = DkimRecordName({domain.name, before.selector});
      const RecordRow* const row = records.Find(kDkimKind, name);
      RecordEdit edit{std::string(kDkimKind), name, row->version, after == next.end(), "", ""};
      if (!edit.remove) {
        edit.open = after->key.SerializeAsString();
        HOLDFAST_ASSIGN_OR_RETURN(edit.secret, parts_.records.Secret(*row));
        logs.push_back(
            [domain = domain.name, before, after = *after] { LogChange(domain, before, after); });
      }
      edits.push_back(std::move(edit));
    }
    // All keys of a domain are written in the same entry.
    if (edits.size() >= kEditsMax) HOLDFAST_RETURN_IF_ERROR(write());
  }
  return write();
}

bool LacksRecord(const record::DkimKey& key, absl::Time now) {
  // A missing Ed25519 record is harmless, because the RSA signature still verifies.
  const bool needed = key.algorithm() == record::DkimKey::RSA &&
                      (key.state() == record::DkimKey::SIGNING ||
                       (key.state() == record::DkimKey::RETIRING &&
                        now < absl::FromUnixMicros(key.needed_until_us())));
  return needed && key.missing_us() != 0;
}

std::vector<Problem> DkimProblems(const RecordSnapshot& records, absl::Time now) {
  std::vector<Problem> problems;
  size_t more = 0;
  for (const RecordRow& row : records.All(kDkimKind)) {
    const record::DkimKey key = DkimOpenPart(row);
    if (!LacksRecord(key, now)) continue;
    if (problems.size() == kWarningsMax) {
      ++more;
      continue;
    }
    const smtp::DkimName name = DkimNameOf(row.name);
    problems.push_back(
        {Problem::kDkimRecord,
         name.domain,
         format("the DKIM record {}._domainkey.{} is missing ({}): receivers may reject mail of "
                "this domain",
                name.selector, name.domain, key.found().empty() ? "no record" : key.found()),
         {"dkim check", {name.domain}},
         ". See "});
  }
  if (more > 0)
    problems.push_back(
        {Problem::kDkimRecord, "", format("{} more DKIM records are missing", more)});
  return problems;
}

}  // namespace holdfast::node
