#include "smtp/protocol/reply_meaning.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>

#include "base/text.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/phrases.h"
#include "smtp/protocol/reply_subject.h"
#include "smtp/protocol/reply_summary.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kMatchedBytesMax = 4096;

struct CauseTraits {
  std::string_view name;
  ReplyScope scope;
};

// In the order of ReplyCause.
constexpr std::array kCauseTraits = std::to_array<CauseTraits>({
    {"other", ReplyScope::kMessage},
    {"unknown_recipient", ReplyScope::kMailbox},
    {"mailbox_disabled", ReplyScope::kMailbox},
    {"mailbox_full", ReplyScope::kMailbox},
    {"mailbox_busy", ReplyScope::kMailbox},
    {"content", ReplyScope::kMessage},
    {"size", ReplyScope::kMessage},
    {"policy", ReplyScope::kMessage},
    {"reputation", ReplyScope::kMessage},
    {"sender", ReplyScope::kSender},
    {"sender_domain", ReplyScope::kSender},
    {"spf", ReplyScope::kSender},
    {"relaying", ReplyScope::kDomain},
    {"source_address", ReplyScope::kSourceAddress},
    {"unencrypted", ReplyScope::kHost},
    {"session", ReplyScope::kHost},
    {"account", ReplyScope::kHost},
    {"rate", ReplyScope::kHost},
    {"greylisting", ReplyScope::kMessage},
    {"server", ReplyScope::kHost},
});
static_assert(kCauseTraits.size() == static_cast<size_t>(ReplyCause::kServer) + 1);

const CauseTraits& TraitsOf(ReplyCause cause) { return kCauseTraits[static_cast<size_t>(cause)]; }

// Removes "<...>", where servers repeat addresses and client names. Some put a link there.
std::string WithoutBracketedNames(std::string text) {
  for (size_t open = 0; (open = text.find('<', open)) != std::string::npos;) {
    const size_t close = text.find('>', open);
    if (close == std::string::npos) break;
    if (text.compare(open, 7, "<http:/") == 0 || text.compare(open, 7, "<https:") == 0) {
      open = close;
    } else {
      text.erase(open + 1, close - open);
      text[open] = ' ';
    }
  }
  return text;
}

// The words in lower case, without addresses and without what separates the lines, so that a phrase
// matches wherever the server wrapped it.
std::string MatchableText(std::string_view reply) {
  const std::string lower = WithoutBracketedNames(ToLowerAscii(reply.substr(0, kMatchedBytesMax)));
  std::string text = "^ ";
  for (std::string_view rest = lower; !rest.empty();) {
    const std::string_view word = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    const bool is_address = word.contains('@');
    if (word.empty() || word == "/" || is_address || ParseEnhancedCode(word)) continue;
    text.append(word).push_back(' ');
  }
  return text;
}

template <typename Predicate>
bool MeetsCondition(std::string_view alternatives, Predicate matches) {
  if (alternatives.empty()) return true;
  while (true) {
    const size_t bar = alternatives.find('|');
    if (matches(alternatives.substr(0, bar))) return true;
    if (bar == std::string_view::npos) return false;
    alternatives.remove_prefix(bar + 1);
  }
}

// In `pattern`, `*` stands for any text.
bool ContainsPattern(std::string_view text, std::string_view pattern) {
  while (!pattern.empty()) {
    const size_t star = std::min(pattern.find('*'), pattern.size());
    const size_t found = text.find(pattern.substr(0, star));
    if (found == std::string_view::npos) return false;
    text.remove_prefix(found + star);
    pattern.remove_prefix(std::min(star + 1, pattern.size()));
  }
  return true;
}

bool MatchesHost(std::string_view host, std::string_view pattern) {
  if (pattern.empty()) return true;
  if (host.starts_with('[')) host.remove_prefix(1);
  const std::string name = ToLowerAscii(host.substr(0, host.find_first_of("] ")));
  return pattern.front() == '.' ? name.ends_with(pattern) : name == pattern;
}

std::optional<size_t> FindRule(const ReplyFacts& reply, ReplyRules rules) {
  if (rules.empty()) return std::nullopt;
  const std::string shown =
      ToLowerAscii(format("{} {}", reply.code, reply.text.substr(0, kMatchedBytesMax)));
  // A pattern may span lines, with or without what separates them in the log.
  std::string joined = shown;
  for (size_t at = 0; (at = joined.find(" / ", at)) != std::string::npos;) {
    size_t code_bytes = 0;
    if (!ParseEnhancedCode(std::string_view(joined).substr(at + 3), &code_bytes)) code_bytes = 0;
    joined.erase(at + 1, 2 + code_bytes);
  }
  for (size_t i = 0; i < rules.size(); ++i) {
    if (MatchesHost(reply.host, rules[i].next_hop) &&
        (ContainsPattern(joined, rules[i].match) || ContainsPattern(shown, rules[i].match))) {
      return i;
    }
  }
  return std::nullopt;
}

// The 4yz or 5yz at the front of `text`, or 0.
int LeadingReplyCode(std::string_view text) {
  int code = 0;
  std::from_chars(text.data(), text.data() + std::min<size_t>(text.size(), 3), code);
  const bool is_code = code >= 400 && code < 600 && text[1] <= '7';
  return is_code && (text.size() == 3 || text[3] == ' ' || text[3] == '-') ? code : 0;
}

// The enhanced code at the front of `text`, or where qmail puts it: "(#5.1.1)".
std::optional<EnhancedCode> StatusIn(std::string_view text) {
  for (const size_t at : {text.find_first_not_of("-'\"# "), text.find("#5.") + 1}) {
    if (at >= text.size()) continue;
    const std::string_view rest = text.substr(at);
    const auto status = ParseEnhancedCode(rest.substr(0, rest.find_first_not_of("0123456789.")));
    if (status) return status;
  }
  return std::nullopt;
}

// The reply with the codes of the innermost reply that it quotes.
ReplyFacts WithDecidingCodes(ReplyFacts reply) {
  std::string_view text = reply.text.substr(0, kMatchedBytesMax);
  for (size_t at = 0; (at = FindQuotedReply(text)) != std::string_view::npos;) {
    reply.code = LeadingReplyCode(text.substr(at));
    // Gateways put a status about the address before any refusal.
    if (reply.enhanced.subject == 1 || StatusIn(text.substr(at + 3))) reply.enhanced = {};
    text.remove_prefix(at + 3);
  }
  if (reply.enhanced.subject == 0) reply.enhanced = StatusIn(text).value_or(reply.enhanced);
  return reply;
}

bool IsPermanentReply(const ReplyFacts& reply) {
  return (reply.code != 0 ? reply.code / 100 : reply.enhanced.class_digit) == 5;
}

bool IsCertainMatch(const ReplyRow& row, std::string_view text) {
  switch (row.needs) {
    case ReplyRow::Needs::kRecipientAsSubject:
      return !FindPhrase(WithoutOtherSubjects(text), row.words).empty() && !NamesFailedLookup(text);
    case ReplyRow::Needs::kNoOtherWords:
      return HasNoOtherWords(text);
    case ReplyRow::Needs::kNothing:
      break;
  }
  return row.certain && row.cause != ReplyCause::kUnknown;
}

ReplyMeaning MeaningInTable(const ReplyFacts& reply) {
  const std::string code =
      reply.code != 0 ? std::to_string(reply.code) : format("{}.", reply.enhanced.class_digit);
  const std::string status = format("{}.{}", reply.enhanced.subject, reply.enhanced.detail);
  const std::string text = MatchableText(reply.text);
  const auto has_code = [&code](std::string_view digits) { return code.starts_with(digits); };
  const auto has_status = [&status](std::string_view wanted) {
    if (wanted.ends_with('.')) return status.starts_with(wanted);
    return status.size() == wanted.size() && status.starts_with(wanted.substr(0, wanted.find('x')));
  };
  for (const ReplyRow& row : ReplyTable()) {
    const bool in_stage = row.until == ReplyStage::kUnknown ||
                          (reply.stage != ReplyStage::kUnknown && reply.stage <= row.until);
    if (!in_stage || !MatchesHost(reply.configured ? reply.host : "", row.smarthost) ||
        !MeetsCondition(row.code, has_code) || !MeetsCondition(row.status, has_status)) {
      continue;
    }
    const std::string_view phrase = FindPhrase(text, row.words);
    if (phrase.empty() && !row.words.empty()) continue;
    return {.cause = row.cause,
            .scope = row.scope.value_or(TraitsOf(row.cause).scope),
            .certain = IsCertainMatch(row, text),
            .wait = absl::Minutes(row.wait_minutes),
            .explanation = row.explanation,
            .row = &row,
            .phrase = phrase};
  }
  return {};
}

// A reply can concern only what the server has been told so far.
void FitToStage(const ReplyFacts& reply, ReplyMeaning& meaning) {
  const bool before_mail = reply.stage == ReplyStage::kConnect || reply.stage == ReplyStage::kAuth;
  const bool before_rcpt = before_mail || reply.stage == ReplyStage::kMail;
  if (meaning.scope == ReplyScope::kMailbox && before_rcpt) {
    meaning.cause = before_mail ? ReplyCause::kUnknown : ReplyCause::kSender;
    meaning.scope = ReplyScope::kSender;
    meaning.certain = meaning.doubtful = false;
    meaning.explanation = nullptr;
  }
  if (meaning.cause == ReplyCause::kContent && before_rcpt) meaning.certain = false;
  if (before_mail && meaning.scope != ReplyScope::kSourceAddress) meaning.scope = ReplyScope::kHost;
  if (meaning.scope == ReplyScope::kMailbox && reply.shared) {
    meaning.certain = meaning.doubtful = false;
  }
  if (meaning.cause != ReplyCause::kServer || IsPermanentReply(reply) ||
      reply.code == kServiceClosing) {
    return;
  }
  // A failed lookup of one recipient says nothing about the others.
  if (reply.stage == ReplyStage::kRcpt && !meaning.certain) meaning.scope = ReplyScope::kMailbox;
  // A filter may fail on one message, and a disk may be too full for a large one.
  if (reply.stage == ReplyStage::kContent) meaning.scope = ReplyScope::kMessage;
}

bool CallsSpam(const ReplyFacts& reply, const ReplyMeaning& meaning) {
  constexpr std::string_view kWords =
      "spam|unsolicited|virus|malware|phish|infected|message filtered|rcvd in|uribl|surbl|listed|"
      "blacklist|blocklist";
  return meaning.IsCertainly(ReplyCause::kContent) &&
         (meaning.row == nullptr || !FindPhrase(MatchableText(reply.text), kWords).empty());
}

}  // namespace

std::string_view ToString(ReplyCause cause) { return TraitsOf(cause).name; }

std::string_view ToString(ReplyScope scope) {
  constexpr std::array kNames = {"message", "mailbox", "sender",
                                 "domain",  "host",    "source_address"};
  return kNames[static_cast<size_t>(scope)];
}

std::optional<ReplyCause> ParseReplyCause(std::string_view name) {
  for (size_t i = 0; i < kCauseTraits.size(); ++i) {
    if (kCauseTraits[i].name == name) return static_cast<ReplyCause>(i);
  }
  return std::nullopt;
}

std::string ReplyCauseNames() {
  std::string names;
  for (const CauseTraits& cause : kCauseTraits) {
    names.append(names.empty() ? "" : ", ").append(cause.name);
  }
  return names;
}

ReplyFacts RecordedReply(uint32_t code, std::string_view enhanced, std::string_view text,
                         std::string_view host) {
  return {.code = static_cast<int>(code),
          .enhanced = ParseEnhancedCode(enhanced).value_or(EnhancedCode{}),
          .text = text,
          .host = host};
}

ReplyFacts RecordedReply(std::string_view line, std::string_view host) {
  const int code = LeadingReplyCode(line);
  if (code != 0) line.remove_prefix(std::min<size_t>(line.size(), 4));
  return RecordedReply(static_cast<uint32_t>(code), line, line, host);
}

ReplyMeaning ClassifyReply(const ReplyFacts& reply, ReplyRules rules) {
  const std::optional<size_t> rule = FindRule(reply, rules);
  ReplyMeaning meaning;
  if (rule && rules[*rule].cause) {
    meaning.cause = *rules[*rule].cause;
    meaning.scope = TraitsOf(meaning.cause).scope;
    meaning.certain = meaning.cause != ReplyCause::kUnknown;
  } else if (const std::optional<ReplyCause> summarized = SummarizedCause(reply.text)) {
    meaning.cause = *summarized;
    meaning.scope = TraitsOf(meaning.cause).scope;
  } else {
    const ReplyFacts deciding = WithDecidingCodes(reply);
    meaning = MeaningInTable(deciding);
    if (meaning.cause == ReplyCause::kNoSuchRecipient) {
      // Some mobile carriers accept a recipient, and answer "unknown user" after the content if
      // that user blocks the sender. There, words alone are not enough.
      const bool by_words = deciding.enhanced.subject != 1 && meaning.row->code.empty();
      const bool may_exist = by_words && reply.stage > ReplyStage::kRcpt;
      meaning.doubtful = !meaning.certain;
      if (may_exist || !IsPermanentReply(deciding)) meaning.certain = meaning.doubtful = false;
    }
  }
  meaning.rule = rule;
  if (rule) meaning.wait = rules[*rule].wait;
  const bool is_deferred = !IsPermanentReply(reply) || meaning.wait > absl::ZeroDuration();
  if (meaning.cause == ReplyCause::kNoSuchRecipient && is_deferred) {
    meaning.certain = meaning.doubtful = false;
  }
  FitToStage(reply, meaning);
  meaning.calls_spam = CallsSpam(reply, meaning);
  if (meaning.explanation == nullptr) meaning.explanation = GeneralExplanation(meaning.cause);
  return meaning;
}

size_t FindQuotedReply(std::string_view text) {
  constexpr std::array kIntroductions = {": ",     "-> ", "<<< ", ">>> ",  " [",
                                         "error ", " '",  " \"",  "smtp;", "smtp; "};
  for (size_t at = 0; (at = text.find_first_of("45", at)) != std::string_view::npos; ++at) {
    const auto introduces = [before = text.substr(0, at)](const char* words) {
      return before.ends_with(words);
    };
    if (text.size() > at + 3 && LeadingReplyCode(text.substr(at)) != 0 &&
        std::any_of(kIntroductions.begin(), kIntroductions.end(), introduces)) {
      return at;
    }
  }
  return std::string_view::npos;
}

}  // namespace holdfast::smtp
