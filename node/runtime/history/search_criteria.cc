#include "node/runtime/history/search_criteria.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/sender_key.h"
#include "node/runtime/history/search_query.h"
#include "node/runtime/history/text_match.h"
#include "node/runtime/history/traced_message.h"
#include "queue/state/queue_types.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kResultsDefault = 50;
constexpr uint32_t kResultsMax = 500;

// The bits of TextFilter::fragments. Match() alone checks further words.
enum FragmentBit : uint8_t { kSubjectBit, kFromBit, kToBit, kEitherBit, kFirstWordBit };
constexpr size_t kFilteredWordsMax = 8;

// Appends the fields in which words are searched, each on a line.
void AppendSearchedText(const admin::MailEvent& event, std::string& text) {
  const auto add = [&text](std::string_view field) {
    if (!field.empty()) text.append(1, '\n').append(field);
  };
  add(event.remote());
  add(ReplyOf(event));
  if (!IsArrival(event.type())) return;
  for (const std::string* field :
       {&event.sender(), &event.from_address(), &event.subject(), &event.message_id(),
        &event.user(), &event.client(), &event.client_name(), &event.original_sender()}) {
    add(*field);
  }
  std::ranges::for_each(event.recipients(), add);
  std::ranges::for_each(event.original_recipients(), add);
  std::ranges::for_each(event.redirects(), add, &admin::Redirect::from);
}

// The end of a fragment that an event must have in a single string. ReplyOf() joins a number and
// two strings, and SenderOf() makes up "<>".
std::string_view StoredPartOf(std::string_view fragment) {
  const std::string_view codes = fragment.substr(0, fragment.find_first_not_of("0123456789. "));
  const bool may_be_code = fragment.size() <= 3 && codes == fragment;
  if (may_be_code || fragment == "<" || fragment == ">") return "";
  return fragment.substr(codes.rfind(' ') + 1);
}

absl::Time RequestedTime(const google::protobuf::Timestamp& time) {
  return absl::FromUnixSeconds(time.seconds()) + absl::Nanoseconds(time.nanos());
}

absl::Status CheckOutcome(const std::string& outcome) {
  const std::vector<std::string> names = {"accepted",    "queued",    "deferred",   "held",
                                          "quarantined", "delivered", "bounced",    "expired",
                                          "suppressed",  "removed",   "complained", "unsubscribed",
                                          "opened",      "clicked",   "rejected",   "login_failed"};
  if (outcome.empty() || std::ranges::find(names, outcome) != names.end()) return absl::OkStatus();
  return UnknownSearchName("status", outcome, names);
}

}  // namespace

SearchCriteria::Fragment SearchCriteria::Fragment::Of(std::string_view text) {
  Fragment fragment{FoldCase(std::string(text)), ""};
  if (!std::ranges::all_of(text, absl::ascii_isascii)) {
    fragment.ascii = SenderKey(format("@{}", text)).value_or("@").substr(1);
  }
  return fragment;
}

bool SearchCriteria::Fragment::IsIn(std::string_view folded_text) const {
  return folded_text.contains(folded) || (!ascii.empty() && folded_text.contains(ascii));
}

std::optional<SearchCriteria::Address> SearchCriteria::ReadAddress(
    std::string_view text, const std::vector<TermKind>& kinds) const {
  if (text.empty()) return std::nullopt;
  text = WithoutPastedMarks(text);
  Address address{ReadTerm(TermKind::kFrom, text).value_or(Term()).text, Fragment::Of(text)};
  // Addresses are not indexed without an extension that begins with a dot.
  const size_t at = address.exact.rfind('@');
  const bool by_domain = at != std::string::npos && delimiters_.contains('.');
  for (const TermKind kind : kinds) {
    address.terms.push_back({kind, kind == TermKind::kMessageId
                                       ? address.part.folded
                                       : address.exact.substr(by_domain ? at : 0)});
  }
  return address;
}

absl::StatusOr<SearchCriteria> SearchCriteria::Read(const admin::TraceRequest& request,
                                                    std::string_view delimiters) {
  SearchCriteria criteria;
  HOLDFAST_RETURN_IF_ERROR(criteria.ReadRange(request));
  HOLDFAST_RETURN_IF_ERROR(CheckOutcome(request.outcome()));
  criteria.outcome_ = request.outcome();
  criteria.wants_rejections_ =
      request.outcome().empty() ? request.with_rejections() : IsRejection(request.outcome());
  criteria.delimiters_ = delimiters;
  criteria.to_ = criteria.ReadAddress(request.to(), {TermKind::kTo});
  criteria.from_ = criteria.ReadAddress(request.from(), {TermKind::kFrom});
  criteria.either_ = criteria.ReadAddress(request.address(),
                                          {TermKind::kTo, TermKind::kFrom, TermKind::kMessageId});
  for (const std::optional<Address>& address : {criteria.to_, criteria.from_, criteria.either_}) {
    if (address && address->part.folded.empty()) {
      return absl::InvalidArgumentError("invalid address: it has only blanks");
    }
  }
  for (const auto& [kind, text] :
       {std::pair<TermKind, const std::string&>{TermKind::kMessageId, request.message_id()},
        {TermKind::kRemoteId, request.remote_id()},
        {TermKind::kClient, request.client()},
        {TermKind::kUser, request.user()},
        {TermKind::kStream, request.stream()},
        {TermKind::kMailing, request.mailing()},
        {TermKind::kTag, request.tag()}}) {
    if (text.empty()) continue;
    HOLDFAST_ASSIGN_OR_RETURN(criteria.terms_.emplace_back(), ReadTerm(kind, text));
  }
  for (const std::string& word : SearchWords(request.text()))
    criteria.words_.push_back(Fragment::Of(word));
  criteria.subject_ = Fragment::Of(Trimmed(request.subject()));
  return criteria;
}

absl::Status SearchCriteria::ReadRange(const admin::TraceRequest& request) {
  results_max_ =
      request.messages_max() == 0 ? kResultsDefault : std::min(request.messages_max(), kResultsMax);
  if (request.has_since()) since_ = RequestedTime(request.since());
  if (request.has_until()) until_ = RequestedTime(request.until());
  below_ = request.page_token();
  if (!below_.empty() && !queue::QueueId::Parse(below_))
    return absl::InvalidArgumentError("invalid page token");
  if (below_.empty() && request.has_until()) below_ = queue::QueueId::FirstAt(until_).ToString();
  if (request.queue_id().empty()) return absl::OkStatus();
  const auto id = queue::QueueId::ParseTyped(WithoutPastedMarks(request.queue_id()));
  if (!id) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "invalid queue id `{}`: expected 16 digits and letters",
                      smtp::Printable(request.queue_id(), 100));
  }
  queue_id_ = id->ToString();
  since_ = std::max(since_, id->time());
  return absl::OkStatus();
}

void SearchCriteria::ResolveAddresses(
    const std::function<bool(const std::vector<Term>&)>& is_indexed) {
  for (std::optional<Address>* const one : {&to_, &from_, &either_}) {
    if (!one->has_value()) continue;
    Address& address = **one;
    const size_t at = address.exact.rfind('@');
    const bool is_whole = address.exact == "<>" || address.exact.find('.', at) != std::string::npos;
    if (!is_whole && !is_indexed(address.terms)) address = {"", address.part};
  }
}

std::vector<std::vector<Term>> SearchCriteria::IndexTerms() const {
  std::vector<std::vector<Term>> lists;
  for (const std::optional<Address>& address : {to_, from_, either_}) {
    if (address && !address->exact.empty()) lists.push_back(address->terms);
  }
  for (const Term& term : terms_) lists.push_back({term});
  if (!outcome_.empty() && outcome_ != "accepted" && outcome_ != "queued") {
    lists.push_back({Term{TermKind::kEventType, outcome_ == "quarantined" ? "held" : outcome_}});
    if (outcome_ == "bounced") lists.back().push_back({TermKind::kEventType, "expired"});
  }
  if (lists.empty()) lists.push_back({Term{TermKind::kAny, ""}});
  return lists;
}

SearchCriteria::TextFilter SearchCriteria::Filter() const {
  TextFilter filter;
  filter.has_terms = IndexTerms().front().front().kind != TermKind::kAny;
  const auto add = [&filter](size_t bit, const Fragment& fragment) {
    // With a line end, it may span two events.
    if (fragment.folded.empty() || fragment.folded.contains('\n')) return;
    filter.fragments |= 1U << bit;
    for (const std::string& text : {fragment.folded, fragment.ascii}) {
      filter.texts.push_back(text);
      if (text.empty()) continue;
      for (std::string& needle : NeedlesOf(StoredPartOf(text))) {
        if (!std::ranges::contains(filter.needles, needle))
          filter.needles.push_back(std::move(needle));
      }
    }
  };
  add(kSubjectBit, subject_);
  if (from_ && from_->terms.empty()) add(kFromBit, from_->part);
  if (to_ && to_->terms.empty()) add(kToBit, to_->part);
  if (either_ && either_->terms.empty()) add(kEitherBit, either_->part);
  for (size_t i = 0; i < std::min(words_.size(), kFilteredWordsMax); ++i)
    add(kFirstWordBit + i, words_[i]);
  return filter;
}

uint32_t SearchCriteria::FragmentsIn(const admin::MailEvent& event) const {
  uint32_t fragments = 0;
  const auto set = [&fragments](size_t bit, bool found) {
    fragments |= static_cast<uint32_t>(found) << bit;
  };
  set(kSubjectBit, !subject_.folded.empty() && subject_.IsIn(FoldCase(event.subject())));
  set(kFromBit, from_ && IsSender(*from_, event));
  set(kToBit, to_ && NamesRecipient(*to_, event));
  set(kEitherBit, either_ && (IsSender(*either_, event) || NamesRecipient(*either_, event)));
  if (words_.empty()) return fragments;
  std::string text = event.queue_id();
  AppendSearchedText(event, text);
  text = FoldCase(std::move(text));
  for (size_t i = 0; i < std::min(words_.size(), kFilteredWordsMax); ++i)
    set(kFirstWordBit + i, words_[i].IsIn(text));
  return fragments;
}

bool SearchCriteria::NamesRecipient(const Address& wanted, const admin::MailEvent& event) const {
  const auto is_wanted = [&](const std::string& one) { return IsAddress(wanted, one); };
  return std::ranges::any_of(event.recipients(), is_wanted) ||
         std::ranges::any_of(event.original_recipients(), is_wanted) ||
         std::ranges::any_of(event.archive_copies(), is_wanted) ||
         std::ranges::any_of(event.redirects(), is_wanted, &admin::Redirect::from) ||
         std::ranges::any_of(event.redirects(), is_wanted, &admin::Redirect::to);
}

bool SearchCriteria::IsAddress(const Address& wanted, std::string_view address) const {
  if (address.empty()) return false;
  if (wanted.exact.empty()) return wanted.part.IsIn(FoldCase(std::string(address)));
  const std::string key = AddressText(address);
  if (wanted.exact.starts_with('@')) return key.ends_with(wanted.exact);
  return key == wanted.exact || std::ranges::any_of(delimiters_, [&](const char& delimiter) {
           return SenderKeyWithoutExtension(key, {&delimiter, 1}) == wanted.exact;
         });
}

bool SearchCriteria::IsSender(const Address& wanted, const admin::MailEvent& event) const {
  return IsAddress(wanted, SenderOf(event)) || IsAddress(wanted, event.from_address()) ||
         IsAddress(wanted, event.original_sender());
}

bool SearchCriteria::IsRecipient(const Address& wanted,
                                 const admin::TracedRecipient& recipient) const {
  return IsAddress(wanted, recipient.address()) || IsAddress(wanted, recipient.original()) ||
         std::ranges::any_of(recipient.redirected_from(),
                             [&](const std::string& one) { return IsAddress(wanted, one); });
}

bool SearchCriteria::HasWords(std::string_view queue_id, const Events& events) const {
  if (words_.empty()) return true;
  std::string text(queue_id);
  for (const admin::MailEvent& event : events) {
    if (event.queue_id() == queue_id) AppendSearchedText(event, text);
  }
  text = FoldCase(std::move(text));
  return std::ranges::all_of(words_, [&text](const Fragment& word) { return word.IsIn(text); });
}

bool SearchCriteria::HasOutcome(const admin::TracedRecipient& recipient,
                                const Events& events) const {
  if (outcome_ == "queued") return !IsFinal(recipient.outcome());
  if (outcome_ == "quarantined") return recipient.quarantined();
  // As in the statistics, whose figures lead to these searches.
  if (outcome_ == "bounced" && recipient.outcome() == "expired") return true;
  if (IsFinal(outcome_) || outcome_ == "held") return recipient.outcome() == outcome_;
  if (recipient.outcome() == outcome_) return true;
  const std::string& address = recipient.address();
  return std::ranges::any_of(events, [&](const admin::MailEvent& event) {
    return event.type() == outcome_ &&
           (event.recipients().empty() || smtp::EqualsIgnoreCase(event.recipients(0), address));
  });
}

std::optional<std::vector<admin::TracedRecipient>> SearchCriteria::Match(
    std::string_view queue_id, const Events& events) const {
  if (events.empty()) return std::nullopt;
  const admin::MailEvent& first = events.front();
  const auto fits = [&](const Term& term) { return FitsTerm(term, events, queue_id); };
  if ((!subject_.folded.empty() && !subject_.IsIn(FoldCase(first.subject()))) ||
      (from_ && !IsSender(*from_, first)) || !HasWords(queue_id, events) ||
      !std::ranges::all_of(terms_, fits) || (IsRejection(outcome_) && first.type() != outcome_)) {
    return std::nullopt;
  }
  std::vector<admin::TracedRecipient> recipients = RecipientsOf(queue_id, events);
  // Keeps those that are selected. If there are none, it keeps all and returns false.
  const auto narrow = [&recipients](const auto& selects) {
    if (std::ranges::none_of(recipients, selects)) return false;
    std::erase_if(recipients, std::not_fn(selects));
    return true;
  };
  if (to_ && !narrow([&](const auto& one) { return IsRecipient(*to_, one); })) return std::nullopt;
  if (either_ && !IsSender(*either_, first) &&
      !narrow([&](const auto& one) { return IsRecipient(*either_, one); }) &&
      !fits({TermKind::kMessageId, either_->part.folded})) {
    return std::nullopt;
  }
  if (!outcome_.empty() && !IsArrival(outcome_) &&
      !narrow([&](const auto& one) { return HasOutcome(one, events); })) {
    return std::nullopt;
  }
  return recipients;
}

}  // namespace holdfast::node
