#include "node/runtime/history/search_query.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "node/config/config_values.h"
#include "node/config/moment.h"
#include "node/runtime/history/mail_events.h"
#include "node/runtime/history/search_terms.h"
#include "queue/state/queue_types.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

using admin::TraceRequest;

constexpr size_t kQueryBytesMax = 2000;
constexpr size_t kWordShownMax = 100;
constexpr int kUtcOffsetMinutesMax = 24 * 60;

struct QueryKey {
  std::string_view name;
  std::string* (TraceRequest::*field)();  // Null for a time.
};
constexpr std::array kQueryKeys = std::to_array<QueryKey>({
    {"to", &TraceRequest::mutable_to},
    {"from", &TraceRequest::mutable_from},
    {"subject", &TraceRequest::mutable_subject},
    {"status", &TraceRequest::mutable_outcome},
    {"since", nullptr},
    {"until", nullptr},
    {"user", &TraceRequest::mutable_user},
    {"client", &TraceRequest::mutable_client},
    {"stream", &TraceRequest::mutable_stream},
    {"mailing", &TraceRequest::mutable_mailing},
    {"tag", &TraceRequest::mutable_tag},
    {"id", &TraceRequest::mutable_queue_id},
    {"message-id", &TraceRequest::mutable_message_id},
    {"remote-id", &TraceRequest::mutable_remote_id},
    {"recipient", &TraceRequest::mutable_to},
    {"sender", &TraceRequest::mutable_from},
});

struct QueryWord {
  std::string text;
  bool is_phrase = false;  // It begins with a quote.
  const QueryKey* key = nullptr;
};

std::vector<QueryWord> SplitQuery(std::string_view query) {
  // What phones and mail programs put into typed or copied text.
  const std::string plain = absl::StrReplaceAll(
      ToAbsl(query),
      {{"\u00A0", " "}, {"\u200B", ""}, {"\u201C", "\""}, {"\u201D", "\""}, {"\u201E", "\""}});
  std::vector<QueryWord> words(1);
  bool quoted = false;
  for (size_t i = 0; i < plain.size(); ++i) {
    const char c = plain[i];
    if (quoted && c == '\\' && i + 1 < plain.size()) {
      words.back().text += plain[++i];
    } else if (c == '"') {
      quoted = !quoted;
      if (words.back().text.empty()) words.back().is_phrase = true;
    } else if (IsBlankOrLineEnd(c) && !quoted) {
      words.emplace_back();
    } else {
      words.back().text += c;
    }
  }
  std::erase_if(words, [](const QueryWord& word) { return word.text.empty(); });
  return words;
}

// Moves "KEY:" from the word's text to its key.
absl::Status TakeQueryKey(QueryWord& word) {
  const size_t colon = word.text.find(':');
  if (word.is_phrase || colon == std::string::npos || colon == 0) return absl::OkStatus();
  const std::string name = smtp::ToLowerAscii(word.text.substr(0, colon));
  const std::string value = word.text.substr(colon + 1);
  std::vector<std::string> names;
  for (const QueryKey& key : kQueryKeys) {
    names.emplace_back(key.name);
    if (key.name != name) continue;
    word = {value, false, &key};
    return absl::OkStatus();
  }
  const bool is_name = std::ranges::all_of(
      name, [](char c) { return absl::ascii_isalpha(c) || c == '-' || c == '_'; });
  // "Re: your order" and "address rejected: user unknown" are text, but "form: jane" is not.
  const bool is_prose = value.empty() && std::ranges::none_of(names, [&name](const auto& key) {
                          return std::ranges::is_permutation(key, name);
                        });
  if (!is_name || is_prose || name == "mailto" || value.starts_with("//") ||
      smtp::IpAddress::Parse(word.text)) {
    return absl::OkStatus();
  }
  return UnknownSearchName("search key", name, names);
}

bool HasAtSign(const QueryWord& word) { return word.text.contains('@'); }

// In "Jane Doe <jane@big.example>", also after to: or from:, only the address counts.
void DropDisplayName(std::vector<QueryWord>& before, QueryWord& address) {
  while (!before.empty() && !HasAtSign(before.back()) && address.key == nullptr) {
    const QueryKey* const key = before.back().key;
    if (key != nullptr && key->field != &TraceRequest::mutable_to &&
        key->field != &TraceRequest::mutable_from)
      return;
    address.key = key;
    before.pop_back();
  }
}

absl::StatusOr<std::vector<QueryWord>> ReadQueryWords(std::string_view query) {
  std::vector<QueryWord> words;
  for (QueryWord& word : SplitQuery(query)) {
    HOLDFAST_RETURN_IF_ERROR(TakeQueryKey(word));
    if (word.key == nullptr && !words.empty() && words.back().text.empty()) {
      words.back().text = std::move(word.text);
      continue;
    }
    const bool follows_date =
        !words.empty() && words.back().key != nullptr && words.back().key->field == nullptr;
    if (follows_date && word.key == nullptr &&
        ParseMoment(words.back().text + ' ' + word.text, {}, {})) {
      words.back().text += ' ' + word.text;
      continue;
    }
    if (word.text.starts_with('<') && HasAtSign(word)) DropDisplayName(words, word);
    words.push_back(std::move(word));
  }
  return words;
}

absl::Status SetKeyed(const QueryWord& word, absl::Time now, TraceRequest& request) {
  const QueryKey& key = *word.key;
  const auto refuse = [&](std::string_view why) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "`{}:{}`: {}", key.name,
                      smtp::Printable(word.text, kWordShownMax), why);
  };
  constexpr std::string_view kRepeated = "this criterion is given twice";
  if (word.text.empty()) return refuse("a value must follow");
  if (key.field != nullptr) {
    const bool was_free = std::exchange(*(request.*key.field)(), word.text).empty();
    return was_free ? absl::OkStatus() : refuse(kRepeated);
  }
  const bool is_since = key.name == "since";
  if (is_since ? request.has_since() : request.has_until()) return refuse(kRepeated);
  const int minutes =
      std::clamp(request.utc_offset_minutes(), -kUtcOffsetMinutesMax, kUtcOffsetMinutesMax);
  const std::optional<absl::Time> time =
      ParseMoment(word.text, now, absl::FixedTimeZone(minutes * 60));
  if (!time) return refuse("expected a time such as 3d, 12h, 2026-12-17 or 2026-12-17T09:00");
  SetTime(*time, is_since ? request.mutable_since() : request.mutable_until());
  return absl::OkStatus();
}

void SetUnkeyed(const QueryWord& word, TraceRequest& request) {
  const std::string bare(word.is_phrase ? word.text : WithoutPastedMarks(word.text));
  // Ids begin with 0 for the next thousand years, which tells them from words of 16 letters.
  const bool is_id = bare.starts_with('0') && queue::QueueId::ParseTyped(bare);
  if (!word.is_phrase && is_id && request.queue_id().empty()) return request.set_queue_id(bare);
  if (!word.is_phrase && HasAtSign(word) && request.address().empty())
    return request.set_address(bare);
  std::string& text = *request.mutable_text();
  if (!text.empty()) text += ' ';
  const std::string escaped = absl::StrReplaceAll(bare, {{"\\", "\\\\"}, {"\"", "\\\""}});
  text += escaped != bare || std::ranges::any_of(bare, IsBlankOrLineEnd) ? format("\"{}\"", escaped)
                                                                         : bare;
}

// Also accepts the words that the console and other mail servers have for an outcome.
std::string CanonicalOutcome(std::string_view typed) {
  static constexpr auto kSynonyms = std::to_array<std::pair<std::string_view, std::string_view>>({
      {"failed", "bounced"},
      {"bounces", "bounced"},
      {"waiting", "queued"},
      {"pending", "queued"},
      {"sent", "delivered"},
      {"refused", "rejected"},
      {"cancelled", "removed"},
      {"quarantine", "quarantined"},
      {"complaints", "complained"},
      {"unsubscribes", "unsubscribed"},
      {"opens", "opened"},
      {"clicks", "clicked"},
  });
  std::string word = absl::StrReplaceAll(smtp::ToLowerAscii(typed), {{"-", "_"}, {" ", "_"}});
  for (const auto& [synonym, outcome] : kSynonyms) {
    if (word == synonym) return std::string(outcome);
  }
  return word;
}

}  // namespace

absl::Status UnknownSearchName(std::string_view what, std::string_view word,
                               const std::vector<std::string>& names) {
  const std::string shown = smtp::Printable(word, kWordShownMax);
  const std::optional<std::string> nearest = NearestName(shown, names);
  return MakeStatus(absl::StatusCode::kInvalidArgument, "unknown {} `{}`; {}", what, shown,
                    nearest ? format("did you mean `{}`?", *nearest)
                            : format("expected one of {}", fmt::join(names, ", ")));
}

std::vector<std::string> SearchWords(std::string_view text) {
  std::vector<std::string> words;
  for (QueryWord& word : SplitQuery(text)) words.push_back(std::move(word.text));
  return words;
}

absl::StatusOr<TraceRequest> ExpandQuery(TraceRequest request, absl::Time now) {
  if (request.query().size() + request.text().size() > kQueryBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "the search is longer than {} bytes",
                      kQueryBytesMax);
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<QueryWord> words, ReadQueryWords(request.query()));
  request.clear_query();
  for (const QueryWord& word : words) {
    if (word.key == nullptr) {
      SetUnkeyed(word, request);
    } else {
      HOLDFAST_RETURN_IF_ERROR(SetKeyed(word, now, request));
    }
  }
  request.set_outcome(CanonicalOutcome(request.outcome()));
  return request;
}

}  // namespace holdfast::node
