#include "node/runtime/history/search_terms.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "node/config/network_address.h"
#include "node/config/sender_key.h"
#include "node/security/auth/users.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kRemoteIdBytesMin = 6;
constexpr size_t kRemoteIdsMax = 3;
// The terms of an accepted message other than its recipients.
constexpr size_t kOtherTermsMax = 14;

constexpr std::string_view kNullSender = "<>";

bool EndsWord(char c) {
  if (absl::ascii_isalnum(c)) return false;
  return IsBlankOrLineEnd(c) || std::string_view(",;()[]<>\"'/").contains(c);
}

std::string ClientText(std::string_view text) {
  text = Trimmed(text);
  if (const auto endpoint = smtp::Endpoint::Parse(text)) return endpoint->address.ToString();
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  if (const auto address = smtp::IpAddress::Parse(text)) return address->ToString();
  return smtp::ToLowerAscii(text);
}

std::string MessageIdText(std::string_view text) {
  std::string id;
  id.reserve(text.size());
  for (const char c : text) {
    if (!IsBlankOrLineEnd(c) && c != '<' && c != '>') id += c;
  }
  return smtp::ToLowerAscii(id);
}

std::string TextOf(TermKind kind, std::string_view text) {
  switch (kind) {
    case TermKind::kTo:
    case TermKind::kFrom:
      return AddressText(text);
    case TermKind::kClient:
      return ClientText(text);
    case TermKind::kMessageId:
      return MessageIdText(text);
    default:
      break;
  }
  return smtp::ToLowerAscii(Trimmed(text));
}

void Add(TermKind kind, std::string_view text, std::vector<Term>& terms) {
  if (text.empty()) return;
  Term term{kind, TextOf(kind, text)};
  if (term.text.empty()) return;
  // A linear search of the few terms. MAIL FROM and From are usually the same.
  if (std::find(terms.begin(), terms.end(), term) == terms.end()) terms.push_back(std::move(term));
}

// Adds "@domain" and the forms without an extension for each address. The index must not depend
// on the policy, so any punctuation except a dot may be the delimiter.
void AddWiderTerms(std::vector<Term>& terms) {
  std::set<Term> wider;
  for (const Term& term : terms) {
    if (term.kind != TermKind::kTo && term.kind != TermKind::kFrom) continue;
    const std::string& text = term.text;
    const size_t at = text.rfind('@');
    if (at == std::string::npos) continue;
    wider.insert({term.kind, text.substr(at)});
    for (size_t i = 1; i < at; ++i) {
      if (!absl::ascii_ispunct(text[i]) || text[i] == '.' || text.find(text[i]) < i) continue;
      wider.insert({term.kind, text.substr(0, i) + text.substr(at)});
    }
  }
  terms.insert(terms.end(), wider.begin(), wider.end());
}

bool Fits(const Term& wanted, const Term& term) {
  if (wanted.kind != TermKind::kClientNetwork || term.kind != wanted.kind) return wanted == term;
  const std::optional<Network> network = Network::Parse(wanted.text);
  const std::optional<smtp::Endpoint> client = smtp::Endpoint::Parse(term.text);
  return network && client && Covers(*network, client->address);
}

}  // namespace

// Most addresses are plain, and need no parser.
std::string AddressText(std::string_view text) {
  text = Trimmed(text);
  if (text == kNullSender) return std::string(text);
  const size_t open = text.rfind('<');
  if (open != std::string_view::npos && text.ends_with('>')) {
    text = Trimmed(text.substr(open + 1, text.size() - open - 2));
  }
  const bool is_plain = std::all_of(text.begin(), text.end(), [](char c) {
    return absl::ascii_isalnum(c) || std::string_view("@.-_+=").contains(c);
  });
  if (!is_plain) {
    if (const std::optional<std::string> key = SenderKey(text)) return *key;
  }
  std::string plain = smtp::ToLowerAscii(text);
  if (plain.ends_with('.')) plain.pop_back();
  return plain;
}

std::string_view WithoutPastedMarks(std::string_view text) {
  constexpr std::string_view kMailto = "mailto:";
  for (size_t before = 0; std::exchange(before, text.size()) != text.size();) {
    text = Trimmed(text);
    if (text.size() <= 2) break;
    if (std::string_view(",;:").contains(text.back())) text.remove_suffix(1);
    for (const std::string_view marks : {"<>", "()", "[]", "''"}) {
      if (text.size() > 2 && text.front() == marks[0] && text.back() == marks[1])
        text = text.substr(1, text.size() - 2);
    }
    if (text.size() > kMailto.size() &&
        smtp::ToLowerAscii(text.substr(0, kMailto.size())) == kMailto) {
      text = text.substr(0, text.find('?')).substr(kMailto.size());
    }
  }
  return text;
}

std::string_view SenderOf(const admin::MailEvent& event) {
  if (!event.sender().empty()) return event.sender();
  return event.recipients().empty() ? "" : kNullSender;
}

bool IsRejection(std::string_view type) { return type == "rejected" || type == "login_failed"; }

bool IsArrival(std::string_view type) { return type == "accepted" || IsRejection(type); }

bool IsFinal(std::string_view type) {
  return type == "delivered" || type == "bounced" || type == "expired" || type == "suppressed" ||
         type == "removed";
}

bool IsFeedback(const admin::MailEvent& event) {
  const std::string_view type = event.type();
  return event.late() || type == "complained" || type == "unsubscribed" || type == "unclassified" ||
         type == "opened" || type == "clicked";
}

uint64_t Term::Hash() const {
  // FNV-1a, whose upper bits are mixed well by the multiplications behind it.
  uint64_t hash = 0xcbf29ce484222325ULL;
  const auto add = [&hash](unsigned char byte) { hash = (hash ^ byte) * 0x100000001b3ULL; };
  add(static_cast<unsigned char>(kind));
  if (kind != TermKind::kClientNetwork) {
    for (const char c : text) add(static_cast<unsigned char>(c));
  }
  hash ^= hash >> 32;
  hash *= 0xd6e8feb86659fd93ULL;
  return hash >> 8;
}

absl::StatusOr<Term> ReadTerm(TermKind kind, std::string_view text) {
  Term term{kind, TextOf(kind, text)};
  const auto refuse = [text](std::string_view what, std::string_view expected) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "invalid {} `{}`: expected {}", what,
                      smtp::Printable(text, 100), expected);
  };
  const bool is_address = kind == TermKind::kTo || kind == TermKind::kFrom;
  const bool is_null_sender = kind == TermKind::kFrom && term.text == kNullSender;
  const bool has_domain = term.text.contains('@') && !term.text.ends_with('@');
  if (is_address && !is_null_sender && !has_domain) {
    return refuse("address", "jane@big.example or @big.example");
  }
  if (term.text.empty()) return refuse("search term", "at least one character");
  if (kind == TermKind::kClient && term.text.contains('/')) {
    if (!Network::Parse(term.text)) return refuse("network", "10.1.2.0/24 or 2001:db8::/32");
    term.kind = TermKind::kClientNetwork;
  }
  if (kind == TermKind::kRemoteId) {
    // People paste the whole reply.
    const std::vector<std::string> ids = RemoteIds(text);
    if (ids.empty()) return refuse("remote id", "six or more characters, including a digit");
    term.text = ids.front();
  }
  return term;
}

std::vector<std::string> RemoteIds(std::string_view answer) {
  std::vector<std::string> ids;
  while (!answer.empty() && ids.size() < kRemoteIdsMax) {
    const size_t end = std::find_if(answer.begin(), answer.end(), EndsWord) - answer.begin();
    std::string_view word = answer.substr(0, end);
    answer.remove_prefix(std::min(end + 1, answer.size()));
    if (const size_t equals = word.rfind('='); equals != std::string_view::npos) {
      word.remove_prefix(equals + 1);
    }
    while (!word.empty() && (word.back() == '.' || word.back() == ':')) word.remove_suffix(1);
    const bool has_digit =
        std::any_of(word.begin(), word.end(), [](char c) { return c >= '0' && c <= '9'; });
    const bool is_word = !word.contains('@');
    if (word.size() < kRemoteIdBytesMin || !has_digit || !is_word) continue;
    std::string id = smtp::ToLowerAscii(word);
    if (std::find(ids.begin(), ids.end(), id) == ids.end()) ids.push_back(std::move(id));
  }
  return ids;
}

std::vector<Term> TermsOf(const admin::MailEvent& event) {
  std::vector<Term> terms;
  if (IsArrival(event.type())) {
    terms.reserve(static_cast<size_t>(event.recipients_size()) + kOtherTermsMax);
    Add(TermKind::kFrom, SenderOf(event), terms);
    if (event.from_address() != event.sender()) Add(TermKind::kFrom, event.from_address(), terms);
    Add(TermKind::kFrom, event.original_sender(), terms);
    Add(TermKind::kUser, event.user(), terms);
    Add(TermKind::kClient, event.client(), terms);
    Add(TermKind::kClient, event.policy_client(), terms);
    Add(TermKind::kClientNetwork, event.client(), terms);
    Add(TermKind::kMessageId, event.message_id(), terms);
    Add(TermKind::kStream, event.stream(), terms);
    Add(TermKind::kMailing, event.mailing(), terms);
    Add(TermKind::kMailing, event.campaign(), terms);
    for (const std::string& tag : event.tags()) Add(TermKind::kTag, tag, terms);
    // Thousands of recipients are not compared with each other.
    const auto others = static_cast<ptrdiff_t>(terms.size());
    for (const std::string& to : event.recipients()) {
      terms.push_back({TermKind::kTo, AddressText(to)});
    }
    for (const std::string& to : event.original_recipients()) {
      if (!to.empty()) terms.push_back({TermKind::kTo, AddressText(to)});
    }
    for (const std::string& to : event.archive_copies())
      terms.push_back({TermKind::kTo, AddressText(to)});
    for (const admin::Redirect& one : event.redirects())
      terms.push_back({TermKind::kTo, AddressText(one.from())});
    std::rotate(terms.begin(), terms.begin() + others, terms.end());
    AddWiderTerms(terms);
    terms.push_back({TermKind::kAny, ""});
  } else if (event.type() == "delivered") {
    for (std::string& id : RemoteIds(event.text())) {
      terms.push_back({TermKind::kRemoteId, std::move(id)});
    }
  }
  if (event.type() != "accepted") terms.push_back({TermKind::kEventType, event.type()});
  if (IsFeedback(event) || event.type() == "unreported" || event.type() == "evicted")
    terms.push_back({TermKind::kFeedback, ""});
  return terms;
}

bool FitsTerm(const Term& term, const std::vector<admin::MailEvent>& events,
              std::string_view queue_id) {
  return std::any_of(events.begin(), events.end(), [&](const admin::MailEvent& event) {
    if (event.queue_id() != queue_id) return false;
    const std::vector<Term> terms = TermsOf(event);
    return std::any_of(terms.begin(), terms.end(),
                       [&term](const Term& one) { return Fits(term, one); });
  });
}

}  // namespace holdfast::node
