#include "node/security/domains/spf_advice.h"

#include <absl/strings/match.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "smtp/dns/spf_record.h"

namespace holdfast::node {
namespace {

using smtp::SpfResult;
using TermKind = smtp::SpfTerm::Kind;

constexpr std::string_view kSpfVersion = "v=spf1";

int Badness(SpfResult result) {
  switch (result) {
    case SpfResult::kPass:
      return 0;
    case SpfResult::kTempError:
      return 1;
    case SpfResult::kNeutral:
      return 2;
    case SpfResult::kSoftFail:
      return 3;
    case SpfResult::kNone:
      return 4;
    case SpfResult::kFail:
      return 5;
    case SpfResult::kPermError:
      return 6;
  }
  return 6;
}

void AddOnce(std::vector<std::string>* words, const std::string& word) {
  if (std::find(words->begin(), words->end(), word) == words->end()) words->push_back(word);
}

// The domain's SPF records. Without any, those that receivers ignore only because of how they
// begin.
std::vector<std::string> IntendedSpfRecords(const std::string& domain, smtp::DnsNotes& dns) {
  std::vector<std::string> records;
  const smtp::TextAnswer* const texts = dns.Txt(domain);
  if (texts == nullptr) return records;
  std::copy_if(texts->records.begin(), texts->records.end(), std::back_inserter(records),
               smtp::IsSpfRecord);
  if (!records.empty()) return records;
  for (const std::string& text : texts->records) {
    const std::string_view bare = WithoutPastedQuotes(text);
    if (absl::StartsWithIgnoreCase(ToAbsl(bare), ToAbsl(kSpfVersion))) records.emplace_back(bare);
  }
  return records;
}

bool IsSpfTerm(std::string_view word) { return smtp::ParseSpfTerm(word).ok(); }

// The valid terms that a word stands for; none if its meaning is not obvious.
std::vector<std::string> RepairSpfWord(std::string word) {
  if (IsSpfTerm(word)) return {word};
  std::erase_if(word, [](char c) { return c == ',' || c == ';' || c == '"'; });
  if (absl::StartsWithIgnoreCase(word, "ipv")) word.erase(2, 1);
  for (const std::string& term : {word, "ip4:" + word, "ip6:" + word}) {
    if (IsSpfTerm(term)) return {term};
  }
  // The blank before the last term is missing.
  for (const std::string_view all : {"-all", "~all", "?all"}) {
    if (!word.ends_with(all)) continue;
    const std::string first = word.substr(0, word.size() - all.size());
    if (IsSpfTerm(first)) return {first, std::string(all)};
  }
  return {};
}

// The terms of a record. Words that cannot be repaired are added to `left_out`.
std::vector<smtp::SpfTerm> RepairSpfTerms(std::string_view record,
                                          std::vector<std::string>* left_out) {
  const std::vector<std::string> words = absl::StrSplit(
      ToAbsl(record.substr(kSpfVersion.size())), absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty());
  std::vector<smtp::SpfTerm> terms;
  for (size_t i = 0; i < words.size(); ++i) {
    std::vector<std::string> repaired = RepairSpfWord(words[i]);
    if (repaired.empty() && i + 1 < words.size()) {
      // A blank within a term: "include: a.example", "- all".
      const std::string& next = words[i + 1];
      if (words[i].size() == 1 || !IsSpfTerm(next)) repaired = RepairSpfWord(words[i] + next);
      if (!repaired.empty()) ++i;
    }
    if (repaired.empty()) AddOnce(left_out, words[i]);
    for (const std::string& text : repaired) terms.push_back(*smtp::ParseSpfTerm(text));
  }
  return terms;
}

bool IsAllTerm(const smtp::SpfTerm& term) { return term.kind == TermKind::kAll; }

// Several records as one.
struct MergedSpf {
  void Add(const std::vector<smtp::SpfTerm>& terms) {
    const bool has_all = std::any_of(terms.begin(), terms.end(), IsAllTerm);
    for (const smtp::SpfTerm& term : terms) {
      if (IsAllTerm(term)) {
        if (all.empty() || all.starts_with('-')) all = term.text;
      } else if (term.kind == TermKind::kRedirect) {
        if (!has_all) AddOnce(&redirects, term.domain);  // RFC 7208 6.1: else it has no effect.
      } else if (term.kind == TermKind::kExplanation) {
        explanation = term.text;
      } else {
        AddOnce(&words, term.text);
      }
    }
  }

  std::string Text() const {
    std::string text(kSpfVersion);
    for (const std::string& word : words) text += " " + word;
    const bool can_redirect = all.empty() && redirects.size() == 1;
    for (const std::string& to : redirects) {
      text += (can_redirect ? " redirect=" : " include:") + to;
    }
    for (const std::string& word : {all, explanation}) text += word.empty() ? "" : " " + word;
    return text;
  }

  std::vector<std::string> words;
  std::vector<std::string> redirects;  // Domains.
  std::string all;
  std::string explanation;
};

bool CanPass(const smtp::SpfTerm& term) {
  return term.qualifier == '+' && term.kind != TermKind::kExplanation &&
         term.kind != TermKind::kUnknownModifier;
}

}  // namespace

std::string_view WithoutPastedQuotes(std::string_view record) {
  constexpr std::string_view kAround = " \t\r\n\"";
  record.remove_prefix(std::min(record.find_first_not_of(kAround), record.size()));
  return record.substr(0, record.find_last_not_of(kAround) + 1);
}

SpfOfAll CheckSpfOf(const std::string& domain, const std::string& helo,
                    const std::vector<smtp::IpAddress>& addresses, smtp::DnsNotes& dns) {
  SpfOfAll all;
  for (const smtp::IpAddress& address : addresses) {
    const smtp::SpfVerdict verdict =
        smtp::CheckSpf({address, domain, "postmaster@" + domain, helo}, dns);
    all.lookups = std::max(all.lookups, verdict.lookups);
    if (verdict.result != SpfResult::kPass) all.not_named.push_back(address);
    if (Badness(verdict.result) <= Badness(all.result)) continue;
    all.result = verdict.result;
    all.why = verdict.why;
  }
  return all;
}

SpfAdvice AdviseSpfRecord(const std::string& domain, const std::vector<smtp::IpAddress>& addresses,
                          const std::string& all, smtp::DnsNotes& dns) {
  // Our addresses come first, so that they match before any lookup limit or error in other terms.
  MergedSpf merged;
  for (const smtp::IpAddress& address : addresses) {
    AddOnce(&merged.words, format("{}:{}", address.is_v4() ? "ip4" : "ip6", address.ToString()));
  }
  const std::vector<std::string> records = IntendedSpfRecords(domain, dns);
  if (records.empty()) merged.all = all;
  std::vector<std::string> left_out;
  for (const std::string& record : records) merged.Add(RepairSpfTerms(record, &left_out));
  std::string remark;
  if (!left_out.empty()) {
    if (merged.all.starts_with('-')) merged.all = "~all";
    remark = format(
        ". The record below leaves out `{}`: add the senders that this was meant to authorize",
        absl::StrJoin(left_out, "`, `"));
  }
  return {{domain, "TXT", merged.Text(), !records.empty()}, remark};
}

Finding CheckSpfOfAnySender(const std::string& domain, const std::string& smarthost,
                            smtp::DnsNotes& dns) {
  // No record names this reserved address, so every term is evaluated.
  const smtp::SpfVerdict verdict = smtp::CheckSpf(
      {smtp::IpAddress::V4({240, 0, 0, 1}), domain, "postmaster@" + domain, smarthost}, dns);
  if (verdict.result == SpfResult::kTempError) return {Verdict::kUnknown, "SPF", verdict.why, {}};
  const std::string where =
      format("mail is relayed through {}: ask its operator what the record needs", smarthost);
  if (verdict.result == SpfResult::kNone) return {Verdict::kFail, "SPF", "no record; " + where, {}};
  const std::string unusable = "invalid record: " + verdict.why;
  const std::vector<std::string> records = IntendedSpfRecords(domain, dns);
  const auto terms = smtp::ParseSpfRecord(records.front());
  if (records.size() > 1 || !terms.ok()) {
    const SpfAdvice advice = AdviseSpfRecord(domain, {}, "", dns);
    return {Verdict::kFail, "SPF", unusable + advice.remark, {advice.record}};
  }
  const auto first = std::find_if(terms->begin(), terms->end(), CanPass);
  if (first == terms->end()) {
    return {Verdict::kFail, "SPF", "its record allows no sender; " + where, {}};
  }
  if (verdict.result != SpfResult::kPermError) {
    return {Verdict::kOk,
            "SPF",
            format("has a record; it must include the terms that {} requires", smarthost),
            {}};
  }
  // Receivers stop at the first match, so an error further on may spare the smarthost.
  const bool hits_all =
      verdict.lookups == 1 && (first->kind == TermKind::kInclude ||
                               (first->kind == TermKind::kRedirect && terms->size() == 1));
  if (hits_all) return {Verdict::kFail, "SPF", unusable, {}};
  return {
      Verdict::kWarn,
      "SPF",
      format("{}. Mail through {} passes only if an earlier term covers it", unusable, smarthost),
      {}};
}

}  // namespace holdfast::node
