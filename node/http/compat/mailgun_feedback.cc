#include "node/http/compat/mailgun_feedback.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/utf8.h"
#include "node/http/compat/mailgun_request.h"
#include "node/http/webhooks/mailgun_events.h"
#include "node/inbound/api/form.h"
#include "node/inbound/api/json_field.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/streams/streams.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/policy.h"
#include "node/runtime/history/event_reader.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr size_t kMailgunPageDefault = 100;
constexpr size_t kMailgunEventsMax = 300;
constexpr size_t kMailgunRowsMax = 1000;
constexpr size_t kMailgunFilterBytesMax = 2000;
constexpr absl::Duration kMailgunSearchTimeout = absl::Seconds(10);
// The cursor of the empty page that ends a list. It is not base64.
constexpr std::string_view kListEnd = "~";

// Removes the text up to the first `separator`, and returns it.
std::string_view TakeUntil(std::string_view& text, std::string_view separator) {
  const std::string_view first = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), first.size() + separator.size()));
  return first;
}

std::string_view Unwrapped(std::string_view text, char open, char close) {
  text = Trimmed(text);
  const bool wrapped = text.size() >= 2 && text.front() == open && text.back() == close;
  return wrapped ? text.substr(1, text.size() - 2) : text;
}

std::optional<size_t> ReadPageLimit(std::string_view text, size_t max) {
  size_t limit = kMailgunPageDefault;
  if (!text.empty() && (!absl::SimpleAtoi(ToAbsl(text), &limit) || limit == 0)) return std::nullopt;
  return std::min(limit, max);
}

std::string DomainUrl(const ApiRequest& request, std::string_view resource) {
  return format("{}/v3/{}/{}", request.base_url, PercentEncoded(request.Parameter("domain")),
                resource);
}

// --- events ---

bool EventHas(const admin::MailEvent& event, std::string_view filter, std::string_view value) {
  const auto is_value = [value](std::string_view one) {
    return smtp::EqualsIgnoreCase(one, value);
  };
  if (filter == "event") return is_value(MailgunEventName(event));
  if (filter == "tags") return std::any_of(event.tags().begin(), event.tags().end(), is_value);
  if (filter == "severity") {
    return MailgunEventName(event) == "failed" &&
           is_value(event.type() == "deferred" ? "temporary" : "permanent");
  }
  if (filter == "message-id") {
    // The id of a mailing, as the send call returned it, finds all of its messages.
    const std::string_view id = Unwrapped(value, '<', '>');
    return id == Unwrapped(event.message_id(), '<', '>') ||
           (!event.mailing().empty() && id.substr(0, id.find('@')) == event.mailing());
  }
  return std::any_of(event.recipients().begin(), event.recipients().end(), is_value);
}

std::optional<ApiProblem> ReadEventQuery(const ApiFields& parameters, EventQuery* query) {
  ApiFields filters;
  absl::Time end = absl::InfiniteFuture();
  for (const ApiField& one : parameters) {
    if (one.value.empty() || one.name == "pretty") continue;
    if (one.name == "begin" || one.name == "end") {
      const std::optional<absl::Time> time = ParseMailgunTime(one.value);
      if (!time) return InvalidField(one.name, "expected seconds since 1970 or an RFC 2822 date");
      (one.name == "begin" ? query->since : end) = *time;
    } else if (one.name == "limit") {
      query->events_max = ReadPageLimit(one.value, kMailgunEventsMax).value_or(0);
      if (query->events_max == 0) return InvalidField(one.name, "expected a positive number");
    } else if (one.name == "ascending") {
      if (ParseMailgunFlag(one.value) == true) continue;
      return InvalidField(one.name, "events are returned oldest first; use ascending=yes");
    } else if (one.name == "event" || one.name == "tags" || one.name == "severity" ||
               one.name == "message-id" || one.name == "recipient" || one.name == "to") {
      filters.push_back(one);
    } else {
      return InvalidField(MendUtf8(one.name.substr(0, 100)), "this filter is not supported");
    }
  }
  if (end < query->since) return InvalidField("end", "must not be before begin");
  // Opens and clicks are returned only to a query that names them.
  std::vector<std::string>& types = query->filter.types;
  types = {"accepted", "delivered",  "deferred",   "bounced",
           "expired",  "suppressed", "complained", "unsubscribed"};
  for (const ApiField& filter : filters) {
    for (const char* type : {"opened", "clicked"}) {
      const bool is_named = smtp::ToLowerAscii(filter.value).contains(type);
      if (filter.name == "event" && is_named) types.emplace_back(type);
    }
  }
  query->filter.accept = [filters, end](const admin::MailEvent& event) {
    const absl::Time time =
        absl::FromUnixSeconds(event.time().seconds()) + absl::Nanoseconds(event.time().nanos());
    if (time > end || MailgunEventName(event).empty()) return false;
    return std::all_of(filters.begin(), filters.end(), [&event](const ApiField& filter) {
      return MatchesMailgunFilter(filter.value, [&](std::string_view value) {
        return EventHas(event, filter.name, value);
      });
    });
  };
  return std::nullopt;
}

// --- suppressions ---

std::vector<SuppressionReason> ReasonsOf(std::string_view list) {
  if (list == "complaints") return {SuppressionReason::kComplaint};
  if (list == "unsubscribes") return {SuppressionReason::kUnsubscribe};
  return {SuppressionReason::kUnknownRecipient, SuppressionReason::kMailboxFull};
}

bool IsInList(const Suppression& row, std::string_view list) {
  const std::vector<SuppressionReason> reasons = ReasonsOf(list);
  return std::find(reasons.begin(), reasons.end(), row.reason) != reasons.end();
}

void WriteMailgunRow(const Suppression& row, std::string_view list, JsonWriter& json) {
  json.BeginObject().Key("address").Text(row.address);
  json.Key("created_at")
      .Text(absl::FormatTime("%a, %d %b %Y %H:%M:%S UTC", row.since, absl::UTCTimeZone()));
  if (list == "unsubscribes") json.Key("tags").BeginArray().Text("*").End();
  if (list == "bounces") {
    json.Key("code").Text(row.reason == SuppressionReason::kMailboxFull ? "552" : "550");
    json.Key("error").Text(row.note);
  }
  json.End();
}

ApiProblem NotInList(std::string_view list) {
  return {404, "not_found", format("Address not found in {} table", list)};
}

struct NewSuppression {
  std::string address;
  std::string error;
};

constexpr std::string_view kOnlyAllTags = "unsubscribes for one tag are not supported; use *";

bool MeansAllTags(std::string_view tag) { return tag.empty() || tag == "*"; }

std::optional<ApiProblem> CheckSuppressionTag(const ApiRequest& request, const ApiFields& form) {
  const ApiField* const tag = FindField(form, "tag");
  if (MeansAllTags(tag == nullptr ? request.Query("tag") : tag->value)) return std::nullopt;
  return InvalidField("tag", std::string(kOnlyAllTags));
}

// A form has one address, and JSON one or an array of them.
std::optional<ApiProblem> ReadNewSuppressions(const ApiRequest& request,
                                              std::vector<NewSuppression>* rows) {
  if (request.MediaType() != "application/json") {
    ApiFields form;
    if (auto problem = ParseFormBody(request, &form)) return problem;
    if (auto problem = CheckSuppressionTag(request, form)) return problem;
    form.insert(form.end(), request.query.begin(), request.query.end());
    const ApiField* const address = FindField(form, "address");
    const ApiField* const error = FindField(form, "error");
    if (address == nullptr) return InvalidField("address", "the parameter is missing");
    rows->push_back({address->value, error == nullptr ? "" : MendUtf8(error->value)});
    return std::nullopt;
  }
  JsonValue document;
  if (auto problem = ParseJsonBody(request, &document)) return problem;
  std::vector<FieldError> errors;
  const JsonField root(document, &errors);
  const bool is_single = root.Is(JsonValue::Kind::kObject);
  for (const JsonField& item : is_single ? std::vector{root} : root.Items(kMailgunRowsMax)) {
    item.AllowOnly({"address", "code", "error", "tag", "tags", "created_at"});
    std::vector<JsonField> tags = item["tags"].Items(kMailgunRowsMax);
    tags.push_back(item["tag"]);
    for (const JsonField& tag : tags) {
      if (!MeansAllTags(tag.Text(kMailgunFilterBytesMax))) tag.Fail(std::string(kOnlyAllTags));
    }
    rows->push_back({item["address"].Required().Line(kMailgunFilterBytesMax),
                     item["error"].Text(kMailgunFilterBytesMax)});
  }
  if (errors.empty()) return std::nullopt;
  return InvalidRequest(std::move(errors));
}

// A remote's reply may have several lines, but a note has one.
std::string NoteOf(std::string error) {
  std::replace_if(
      error.begin(), error.end(), [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
  return std::string(CutUtf8(error, kSuppressionNoteBytesMax));
}

}  // namespace

bool MatchesMailgunFilter(std::string_view expression,
                          const std::function<bool(std::string_view)>& has) {
  expression = Unwrapped(expression, '(', ')');
  bool any = expression.empty();
  while (!any && !expression.empty()) {
    std::string_view terms = TakeUntil(expression, " OR ");
    any = true;
    while (any && !terms.empty()) {
      std::string_view term = Trimmed(TakeUntil(terms, " AND "));
      const bool negated = term.starts_with("NOT ");
      if (negated) term.remove_prefix(4);
      any = has(Unwrapped(term, '"', '"')) != negated;
    }
  }
  return any;
}

ApiResponse GetMailgunEvents(const ProviderParts& parts, const ApiRequest& request) {
  // A page is "CURSOR.QUERY", because clients follow the URL without repeating their filters.
  std::string_view page = request.Parameter("page");
  std::string encoded;
  for (const ApiField& one : request.query) {
    encoded += format("{}={}&", PercentEncoded(one.name), PercentEncoded(one.value));
  }
  EventQuery query{.after = std::string(TakeUntil(page, ".")), .timeout = kMailgunSearchTimeout};
  if (!query.after.empty() && !absl::WebSafeBase64Unescape(ToAbsl(page), &encoded)) {
    return InvalidField("page", "use the URL in paging.next of the previous page");
  }
  if (encoded.size() > kMailgunFilterBytesMax) {
    return InvalidField("query", format("it is longer than {} bytes", kMailgunFilterBytesMax));
  }
  const absl::StatusOr<ApiFields> parameters = ParseUrlEncoded(encoded);
  if (!parameters.ok()) return ProblemOf(parameters.status());
  if (auto problem = ReadEventQuery(*parameters, &query)) return *std::move(problem);
  query.by_time = true;
  query.filter.user = request.user();
  query.filter.user_added = request.user_added;
  const absl::StatusOr<EventPage> events = ReadEvents(parts.history, parts.clock, query);
  if (!events.ok()) return ProblemOf(events.status());
  JsonWriter json;
  json.BeginObject().Key("items").BeginArray();
  for (const admin::MailEvent& event : events->events) {
    if (MailgunEventName(event).empty()) continue;
    for (const std::string& item : MailgunEvents(event)) json.Raw(item);
  }
  // Clients stop at an empty page, which must therefore mean that there is no more.
  if (events->events.empty() && events->more) {
    return ApiProblem{503, "unavailable", "the search takes too long; choose a later begin"};
  }
  const std::string next = format("{}/{}.{}", DomainUrl(request, "events"), events->cursor,
                                  absl::WebSafeBase64Escape(encoded));
  json.End().Key("paging").BeginObject().Key("next").Text(next);
  return ApiResponse::Json(200, json.End().End().Take());
}

ApiResponse ListMailgunSuppressions(const ProviderParts& parts, std::string_view list,
                                    const ApiRequest& request) {
  const std::optional<size_t> limit = ReadPageLimit(request.Query("limit"), kMailgunRowsMax);
  if (!limit) return InvalidField("limit", "expected a positive number");
  if (!request.Query("term").empty()) return InvalidField("term", "this filter is not supported");
  if (request.Query("page") == "previous" || request.Query("page") == "last") {
    return InvalidField("page", "a list can only be read forwards; follow paging.next");
  }
  std::optional<std::string> cursor;
  if (const std::string_view given = request.Query("address"); given != kListEnd) {
    if (!absl::WebSafeBase64Unescape(ToAbsl(given), &cursor.emplace())) {
      return InvalidField("address", "use the URL in paging.next of the previous page");
    }
  }
  SuppressionFilter filter{.owner = request.user(), .owner_added = request.user_added};
  if (ReasonsOf(list).size() == 1) filter.reason = ReasonsOf(list).front();
  JsonWriter json;
  json.BeginObject().Key("items").BeginArray();
  // Clients stop at an empty page.
  for (std::string last; cursor && last.empty();) {
    if (parts.clock.Now() > request.deadline) {
      return ApiProblem{503, "unavailable", "the search takes too long; use /v1/suppressions"};
    }
    absl::StatusOr<SuppressionPage> page = parts.suppressions.List(filter, *cursor, *limit);
    if (!page.ok()) return ProblemOf(page.status());
    for (const Suppression& row : page->rows) {
      if (!IsInList(row, list) || row.address.empty() || row.address == last) continue;
      WriteMailgunRow(row, list, json);
      last = row.address;
    }
    cursor = std::move(page->next);
  }
  const std::string first = format("{}?limit={}", DomainUrl(request, list), *limit);
  json.End().Key("paging").BeginObject().Key("first").Text(first);
  // The Ruby client fails on a page without this URL, even if it never follows it.
  json.Key("previous").Text(format("{}&page=previous", first));
  json.Key("next").Text(
      format("{}&page=next&address={}", first,
             cursor ? absl::WebSafeBase64Escape(*cursor) : std::string(kListEnd)));
  return ApiResponse::Json(200, json.End().End().Take());
}

ApiResponse AddMailgunSuppressions(const ProviderParts& parts, std::string_view list,
                                   const ApiRequest& request) {
  std::vector<NewSuppression> given;
  if (auto problem = ReadNewSuppressions(request, &given)) return *std::move(problem);
  // Complaints and unsubscribes stop the user's mailings, but not its transactional mail.
  std::string stream;
  if (list != "bounces") {
    const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
    const absl::StatusOr<const StreamSettings*> chosen =
        ChooseStream(policy->settings(), {.user = request.user(), .is_mailing = true});
    if (!chosen.ok()) return ProblemOf(chosen.status());
    if (*chosen != nullptr) stream = (*chosen)->name;
  }
  std::vector<Suppression> rows;
  for (NewSuppression& one : given) {
    absl::StatusOr<Suppression> row =
        SuppressionFor(one.address, request.user(), stream, ReasonsOf(list).front());
    if (!row.ok()) return InvalidField("address", std::string(Message(row.status())));
    row->note = NoteOf(std::move(one.error));
    rows.push_back(*std::move(row));
  }
  const auto added = parts.suppressions.Add(rows, std::nullopt, request.deadline);
  if (!added.ok()) return ProblemOf(added.status());
  JsonWriter json;
  json.BeginObject().Key("message");
  json.Text(format("{} addresses have been added to the {} table", rows.size(), list));
  if (rows.size() == 1) json.Key("address").Text(rows.front().address);
  return ApiResponse::Json(200, json.End().Take());
}

ApiResponse GetMailgunSuppression(const ProviderParts& parts, std::string_view list,
                                  const ApiRequest& request) {
  const std::string_view address = request.Parameter("address");
  absl::StatusOr<SuppressionPage> page =
      parts.suppressions.List({.address_hash = AddressHash(address),
                               .owner = request.user(),
                               .owner_added = request.user_added},
                              "", kMailgunRowsMax);
  if (!page.ok()) return ProblemOf(page.status());
  for (Suppression& row : page->rows) {
    if (!IsInList(row, list)) continue;
    row.address = address;
    JsonWriter json;
    WriteMailgunRow(row, list, json);
    return ApiResponse::Json(200, json.Take());
  }
  return NotInList(list);
}

ApiResponse RemoveMailgunSuppression(const ProviderParts& parts, std::string_view list,
                                     const ApiRequest& request) {
  // A request for one tag must not subscribe the address to all mail again. A body that is not a
  // form is ignored.
  ApiFields form;
  (void)ParseFormBody(request, &form);
  if (auto problem = CheckSuppressionTag(request, form)) return *std::move(problem);
  const std::string_view address = request.Parameter("address");
  const TableAudit audit{format("user {} (API key {})", request.user(), request.key_id),
                         "suppression remove", "",
                         format("hash {}", HashText(AddressHash(address)))};
  size_t removed = 0;
  for (const SuppressionReason reason : ReasonsOf(list)) {
    const absl::StatusOr<size_t> count =
        parts.suppressions.Remove({.address_hash = AddressHash(address),
                                   .owner = request.user(),
                                   .reason = reason,
                                   .owner_added = request.user_added},
                                  /*forget=*/false, audit, request.deadline);
    if (!count.ok()) return ProblemOf(count.status());
    removed += *count;
  }
  if (removed == 0) return NotInList(list);
  JsonWriter json;
  json.BeginObject().Key("address").Text(address);
  json.Key("message").Text(format("The address has been removed from the {} table", list));
  return ApiResponse::Json(200, json.End().Take());
}

}  // namespace holdfast::node
