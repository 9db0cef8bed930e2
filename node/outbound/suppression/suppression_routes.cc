#include "node/outbound/suppression/suppression_routes.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/inbound/api/json_field.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/api/router.h"
#include "node/inbound/streams/streams.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/policy.h"

namespace holdfast::node {

extern const char kSuppressionOpenApi[];

namespace {

constexpr size_t kListedByDefault = 100;
constexpr size_t kListedMax = 1000;
constexpr size_t kNameFieldBytesMax = 320;
constexpr char kReasonChoices[] =
    "must be manual, unknown_recipient, mailbox_full, complaint or unsubscribe";

void WriteSuppression(const Suppression& row, JsonWriter& json) {
  const auto text_or_null = [&json](std::string_view name, const std::string& text) {
    json.Key(name);
    text.empty() ? json.Null() : json.Text(text);
  };
  json.BeginObject();
  text_or_null("address", row.address);
  json.Key("hash").Text(HashText(row.address_hash));
  text_or_null("stream", row.stream);
  json.Key("reason").Text(ToString(row.reason)).Key("since").Time(row.since).Key("until");
  row.until == absl::InfiniteFuture() ? json.Null() : json.Time(row.until);
  text_or_null("note", row.note);
  json.End();
}

// The user's rows, narrowed by `address` (or a hash) and the query's stream and reason.
SuppressionFilter ReadFilter(const ApiRequest& request, std::string_view address,
                             std::vector<FieldError>* errors) {
  SuppressionFilter filter;
  filter.owner = request.user();
  filter.owner_added = request.user_added;
  if (const std::optional<std::string> hash = ParseHashText(address)) {
    filter.address_hash = *hash;
  } else if (!address.empty()) {
    const auto row = SuppressionFor(address, "", "", SuppressionReason::kManual);
    if (row.ok()) filter.address_hash = row->address_hash;
    if (!row.ok()) errors->push_back({"address", "must be an address or its hash"});
  }
  if (FindField(request.query, "stream") != nullptr) filter.stream = request.Query("stream");
  if (FindField(request.query, "reason") != nullptr) {
    filter.reason = ParseSuppressionReason(request.Query("reason"));
    if (!filter.reason) errors->push_back({"reason", kReasonChoices});
  }
  return filter;
}

// A misspelt condition must not widen a removal.
void AllowOnlyQuery(const ApiRequest& request, std::initializer_list<std::string_view> names,
                    std::vector<FieldError>* errors) {
  for (const ApiField& field : request.query) {
    if (std::find(names.begin(), names.end(), field.name) != names.end()) continue;
    return errors->push_back({field.name.substr(0, 100), "is not a parameter of this request"});
  }
}

TableAudit AuditOf(const ApiRequest& request, std::string verb, std::string detail) {
  return {format("user {} (API key {})", request.user(), request.key_id), std::move(verb), "",
          std::move(detail)};
}

ApiResponse ListOwnSuppressions(Suppressions& suppressions, const ApiRequest& request) {
  std::vector<FieldError> errors;
  AllowOnlyQuery(request, {"address", "stream", "reason", "limit", "after"}, &errors);
  const SuppressionFilter filter = ReadFilter(request, request.Query("address"), &errors);
  size_t limit = kListedByDefault;
  const std::string_view limit_text = request.Query("limit");
  if (!limit_text.empty() &&
      (!absl::SimpleAtoi(ToAbsl(limit_text), &limit) || limit < 1 || limit > kListedMax)) {
    errors.push_back({"limit", format("must be a number from 1 to {}", kListedMax)});
  }
  std::string cursor;
  if (!absl::WebSafeBase64Unescape(ToAbsl(request.Query("after")), &cursor)) {
    errors.push_back({"after", "must be the `next` of an earlier answer"});
  }
  if (!errors.empty()) return InvalidRequest(std::move(errors));
  const absl::StatusOr<SuppressionPage> page = suppressions.List(filter, cursor, limit);
  if (!page.ok()) return ProblemOf(page.status());
  JsonWriter json;
  json.BeginObject().Key("suppressions").BeginArray();
  for (const Suppression& row : page->rows) WriteSuppression(row, json);
  json.End().Key("next");
  page->next ? json.Text(absl::WebSafeBase64Escape(*page->next)) : json.Null();
  return ApiResponse::Json(200, json.End().Take());
}

Suppression ReadSuppression(const JsonField& item, const ApiRequest& request,
                            const PolicySettings& policy) {
  item.AllowOnly({"address", "stream", "reason", "note", "until", "forget"});
  const std::string address = item["address"].Required().Line(kNameFieldBytesMax);
  const std::string stream = item["stream"].Line(kNameFieldBytesMax);

  const bool is_all_bulk = stream == kAllBulkStreams;
  if (!stream.empty() && !is_all_bulk && !ChooseStream(policy, {stream, request.user()}).ok()) {
    item["stream"].Fail("must be a stream that this user may send in");
  }
  std::optional<SuppressionReason> reason = SuppressionReason::kManual;
  if (item["reason"].present()) {
    reason = ParseSuppressionReason(item["reason"].Line(kNameFieldBytesMax));
  }
  if (!reason) item["reason"].Fail(kReasonChoices);
  const absl::StatusOr<Suppression> made =
      SuppressionFor(address, request.user(), stream, reason.value_or(SuppressionReason::kManual));
  if (!made.ok() && item["address"].present()) item["address"].Fail("must be an address");
  Suppression row = made.value_or(Suppression());
  row.note = item["note"].Line(kSuppressionNoteBytesMax);
  row.until = item["until"].Time().value_or(absl::InfiniteFuture());
  if (row.until <= request.received) item["until"].Fail("must be in the future");
  row.forgotten = item["forget"].Flag();
  row.only_stream = row.is_opt_out() && !stream.empty();
  return row;
}

ApiResponse AddOwnSuppressions(Suppressions& suppressions, const PolicyHolder& policy,
                               const ApiRequest& request) {
  JsonValue document;
  if (auto problem = ParseJsonBody(request, &document)) return *std::move(problem);
  std::vector<FieldError> errors;
  const JsonField root(document, &errors);
  root.AllowOnly({"suppressions"});
  const std::shared_ptr<const PolicySnapshot> current = policy.Current();
  std::vector<Suppression> rows;
  for (const JsonField& item : root["suppressions"].Required().Items(kSuppressionsPerCallMax)) {
    rows.push_back(ReadSuppression(item, request, current->settings()));
  }
  if (!errors.empty()) return InvalidRequest(std::move(errors));
  // Not audited: an application may add rows all day, which would displace the operators' entries.
  const auto counts = suppressions.Add(rows, std::nullopt, request.deadline);
  if (!counts.ok()) return ProblemOf(counts.status());
  JsonWriter json;
  json.BeginObject().Key("added").Integer(static_cast<int64_t>(counts->added));
  json.Key("existed").Integer(static_cast<int64_t>(counts->existed));
  return ApiResponse::Json(200, json.End().Take());
}

ApiResponse RemoveOwnSuppressions(Suppressions& suppressions, const ApiRequest& request) {
  std::vector<FieldError> errors;
  AllowOnlyQuery(request, {"stream", "reason", "forget"}, &errors);
  const SuppressionFilter filter = ReadFilter(request, request.Parameter("address"), &errors);
  const std::string_view forget = request.Query("forget");
  if (!forget.empty() && forget != "true" && forget != "false") {
    errors.push_back({"forget", "must be true or false"});
  }
  if (!errors.empty()) return InvalidRequest(std::move(errors));
  const absl::StatusOr<size_t> rows = suppressions.Remove(
      filter, forget == "true",
      AuditOf(request, "suppression remove", format("hash {}", HashText(filter.address_hash))),
      request.deadline);
  if (!rows.ok()) return ProblemOf(rows.status());
  if (*rows == 0) return ApiProblem{404, "not_found", "This user has no such suppression."};
  return {};
}

}  // namespace

void AddSuppressionRoutes(ApiRouter& router, Suppressions& suppressions,
                          const PolicyHolder& policy) {
  router.Add({.method = "GET",
              .path = "/v1/suppressions",
              .scope = ApiScope::kSuppressions,
              .handler = [&suppressions](const ApiRequest& request) {
                return ListOwnSuppressions(suppressions, request);
              }});
  router.Add({.method = "POST",
              .path = "/v1/suppressions",
              .scope = ApiScope::kSuppressions,
              .body_bytes_max = 8 << 20,
              .handler = [&suppressions, &policy](const ApiRequest& request) {
                return AddOwnSuppressions(suppressions, policy, request);
              }});
  router.Add({.method = "DELETE",
              .path = "/v1/suppressions/{address}",
              .scope = ApiScope::kSuppressions,
              .handler = [&suppressions](const ApiRequest& request) {
                return RemoveOwnSuppressions(suppressions, request);
              }});
  router.Describe(kSuppressionOpenApi);
}

}  // namespace holdfast::node
