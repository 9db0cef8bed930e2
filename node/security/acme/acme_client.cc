#include "node/security/acme/acme_client.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/utf8.h"
#include "node/common/json_string.h"
#include "node/common/version.h"

namespace holdfast::node {
namespace {

using JsonValue = google::protobuf::Value;
using StepKind = AcmeStep::Kind;

constexpr int kNonceTriesMax = 12;
constexpr size_t kAuthorizationsMax = 10;
constexpr size_t kProblemBytesMax = 500;
constexpr size_t kUrlBytesMax = 2048;

// Whatever is missing or has another type reads as empty.
const JsonValue& MemberOf(const JsonValue& object, const char* name) {
  const auto& fields = object.struct_value().fields();
  const auto found = fields.find(name);
  return found == fields.end() ? JsonValue::default_instance() : found->second;
}
std::string TextOf(const JsonValue& object, const char* name) {
  return MemberOf(object, name).string_value();
}
google::protobuf::RepeatedPtrField<JsonValue> ListOf(const JsonValue& object, const char* name) {
  return MemberOf(object, name).list_value().values();
}

std::string JsonString(std::string_view text) {
  std::string json;
  AppendJsonString(text, &json);
  return json;
}

// Empty unless it can be stored and requested.
std::string LocationOf(const HttpsAnswer& answer) {
  const std::string url = HeaderOf(answer, "location");
  return url.size() <= kUrlBytesMax && IsUtf8(url) && CheckHttpsUrl({.url = url}).ok() ? url : "";
}

std::string ErrorTypeOf(const JsonValue& problem) {
  const std::string type = TextOf(problem, "type");
  return type.substr(type.rfind(':') + 1);
}

// RFC 8555 6.7.
std::string ProblemText(const JsonValue& problem) {
  if (!problem.has_struct_value()) return "no reason given";
  std::string text = ErrorTypeOf(problem);
  // RFC 8555 7.3.3.
  const std::string instance = TextOf(problem, "instance");
  if (text == "userActionRequired" && !instance.empty()) text += format(" (visit {})", instance);
  text += format(": {}", TextOf(problem, "detail"));
  for (const JsonValue& part : ListOf(problem, "subproblems")) {
    text += format("; {}", TextOf(part, "detail"));
  }
  return text;
}

// A link may be the only way to resolve the problem, so the first one at the cut stays whole.
std::string CutBetweenUrls(std::string_view text) {
  const std::string_view head = CutUtf8(text, kProblemBytesMax);
  for (size_t at = text.find("https://"); at != std::string_view::npos;) {
    const size_t end = std::min(text.find_first_of(" \t\r\n", at), text.size());
    if (end > head.size() && end - at <= kUrlBytesMax) {
      return at > head.size() ? format("{}... {}", head, text.substr(at, end - at))
                              : std::string(text.substr(0, end));
    }
    at = text.find("https://", end);
  }
  return std::string(head);
}

std::string ReasonLine(std::string_view reason) {
  std::string text = CutBetweenUrls(MendUtf8(reason));
  for (size_t at = 0; at < text.size(); ++at) {
    const size_t control = ControlCharacterBytes(std::string_view(text).substr(at));
    if (control != 0) text.replace(at, control, " ");
  }
  return text;
}

AcmeStep Failure(StepKind kind, std::string_view reason) { return {kind, ReasonLine(reason)}; }

// RFC 8555 11.4.
bool HasOnlyCertificates(std::string_view pem) {
  constexpr std::string_view kBegin = "-----BEGIN";
  for (size_t at = pem.find(kBegin); at != std::string_view::npos; at = pem.find(kBegin, at + 1)) {
    if (!pem.substr(at).starts_with("-----BEGIN CERTIFICATE-----")) return false;
  }
  return true;
}

StepKind KindOfError(int code, const std::string& error) {
  if (code >= 500 || code == 429 || code == 408 || code == 409) return StepKind::kDeferred;
  if (error == "badNonce" || error == "rateLimited") return StepKind::kDeferred;
  // Without a problem document, it may come from a firewall that blocks only this node.
  return error.empty() && code != 404 && code != 410 ? StepKind::kUnreachable : StepKind::kRefused;
}

}  // namespace

AcmeClient::AcmeClient(record::AcmeAccount account, AcmeAccountKey key, AcmeFetch fetch,
                       const Clock& clock)
    : account_(std::move(account)), key_(std::move(key)), fetch_(std::move(fetch)), clock_(clock) {}

AcmeClient::Reply AcmeClient::Send(const std::string& url, std::optional<std::string> body) {
  HttpsRequest request{.url = url, .body = std::move(body), .authority = account_.authority()};
  request.headers = {format("User-Agent: holdfast/{} libcurl", kVersion), "Accept-Language: en"};
  if (request.body) request.headers.emplace_back("Content-Type: application/jose+json");
  absl::StatusOr<HttpsAnswer> answer = fetch_(std::move(request));
  Reply reply;
  if (!answer.ok()) {
    const absl::Status& why = answer.status();
    const bool answered = absl::IsInvalidArgument(why) || absl::IsResourceExhausted(why);
    reply.failure =
        answered ? Failure(StepKind::kDeferred,
                           format("the CA's response is unusable: {}", Message(why)))
                 : Failure(StepKind::kUnreachable, format("cannot reach the CA: {}", Message(why)));
    reply.failure->for_all_names = !answered;
    return reply;
  }
  reply.http = *std::move(answer);
  if (std::string nonce = HeaderOf(reply.http, "replay-nonce"); IsBase64Url(nonce)) {
    nonce_ = std::move(nonce);
  }
  if (!google::protobuf::util::JsonStringToMessage(reply.http.body,
                                                   reply.json.mutable_struct_value())
           .ok()) {
    reply.json.Clear();
  }
  reply.retry_after = RetryAfterOf(reply.http, clock_.Now());
  const int code = reply.http.code;
  if (code / 100 == 2) return reply;
  reply.error = ErrorTypeOf(reply.json);
  reply.failure = Failure(KindOfError(code, reply.error),
                          format("the CA answered {}: {}", code, ProblemText(reply.json)));
  if (reply.error == "rateLimited" && reply.retry_after == absl::UnixEpoch()) {
    reply.failure->text += " (the CA names no end of this limit; if it gives a link, follow it)";
  }
  reply.failure->retry_after = reply.retry_after;
  reply.failure->for_all_names = code == 503;
  if (account_.registered() && reply.error == "accountDoesNotExist") {
    reply.failure =
        Failure(StepKind::kDeferred, "the CA no longer knows the account, which will be replaced");
    reply.failure->for_all_names = reply.failure->account_lost = true;
  }
  return reply;
}

AcmeClient::Reply AcmeClient::Post(const std::string& url, std::string_view payload) {
  const std::string signer = account_url_.empty() ? format(R"("jwk":{})", key_.jwk())
                                                  : format(R"("kid":{})", JsonString(account_url_));
  Reply reply;
  for (int tries = 0; tries < kNonceTriesMax; ++tries) {
    if (nonce_.empty()) {
      reply = Send(TextOf(directory_, "newNonce"), std::nullopt);
      if (!reply.failure && nonce_.empty()) {
        reply.failure = Failure(StepKind::kDeferred, "the CA sent no valid nonce");
      }
      if (reply.failure) break;
    }
    const std::string header = format(R"({{"alg":"ES256",{},"nonce":"{}","url":{}}})", signer,
                                      std::exchange(nonce_, ""), JsonString(url));
    reply = Send(url, key_.Sign(header, payload));
    if (reply.error != "badNonce") break;  // RFC 8555 6.5.
  }
  // The CA may have moved its resources or lost the account.
  if (reply.failure) account_url_.clear();
  return reply;
}

std::optional<AcmeStep> AcmeClient::FindAccount() {
  const Reply directory = Send(account_.directory(), std::nullopt);
  if (directory.failure) return directory.failure;
  directory_ = directory.json;
  for (const char* resource : {"newNonce", "newAccount", "newOrder"}) {
    if (!TextOf(directory_, resource).empty()) continue;
    return Failure(StepKind::kRefused, format("not an ACME directory: it lacks {}", resource));
  }
  const std::string wanted = account_.contact().empty() ? "" : "mailto:" + account_.contact();
  const std::string contact = format(R"("contact":[{}])", wanted.empty() ? "" : JsonString(wanted));
  const Reply account =
      Post(TextOf(directory_, "newAccount"),
           account_.registered() ? R"({"onlyReturnExisting":true})"
                                 : format(R"({{"termsOfServiceAgreed":true,{}}})", contact));
  if (account.failure) return account.failure;
  account_url_ = LocationOf(account.http);
  if (account_url_.empty()) return Failure(StepKind::kDeferred, "the CA sent no account URL");
  // For an existing account, the CA ignores the request's fields (RFC 8555 7.3.1).
  const auto known = ListOf(account.json, "contact");
  if (account.http.code == 201 || wanted == (known.empty() ? "" : known[0].string_value())) {
    return std::nullopt;
  }
  return Post(account_url_, format("{{{}}}", contact)).failure;
}

std::optional<AcmeStep> AcmeClient::Register() {
  if (!account_url_.empty()) return std::nullopt;
  std::optional<AcmeStep> failure = FindAccount();
  if (failure) failure->for_all_names = true;
  return failure;
}

AcmeStep AcmeClient::Place(const std::string& name) {
  if (std::optional<AcmeStep> failure = Register()) return *failure;
  const Reply order =
      Post(TextOf(directory_, "newOrder"),
           format(R"({{"identifiers":[{{"type":"dns","value":{}}}]}})", JsonString(name)));
  if (order.failure) return *order.failure;
  std::string url = LocationOf(order.http);
  if (url.empty()) return Failure(StepKind::kRefused, "the CA sent no order URL");
  requested_.erase(name);
  return {StepKind::kPlaced, std::move(url)};
}

AcmeStep AcmeClient::Continue(const std::string& name, const std::string& url,
                              const std::string& key_pem) {
  if (std::optional<AcmeStep> failure = Register()) return *failure;
  const Reply order = Post(url);
  if (order.failure) return *order.failure;
  const std::string status = TextOf(order.json, "status");
  if (status == "pending" || status == "invalid") return Authorize(name, order);
  if (status == "ready") return Finalize(name, order, key_pem);
  if (status == "processing") return {StepKind::kWaiting, "", order.retry_after};
  if (status == "valid") return Download(order);
  return Failure(StepKind::kDeferred, format("the order has the unknown status `{}`", status));
}

AcmeStep AcmeClient::Authorize(const std::string& name, const Reply& order) {
  // Even one name may need several authorizations (RFC 8555 7.1.3). They are completed in turn.
  std::set<std::string> urls;
  for (const JsonValue& one : ListOf(order.json, "authorizations")) urls.insert(one.string_value());
  if (urls.size() > kAuthorizationsMax) {
    return Failure(StepKind::kRefused, format("the CA demands {} authorizations", urls.size()));
  }
  Reply authorization;
  for (const std::string& one : urls) {
    authorization = Post(one);
    if (authorization.failure) return *authorization.failure;
    if (TextOf(authorization.json, "status") != "valid") break;
  }
  JsonValue challenge;
  for (const JsonValue& one : ListOf(authorization.json, "challenges")) {
    if (TextOf(one, "type") == "http-01") challenge = one;
  }
  const std::string status = TextOf(authorization.json, "status");
  if (status == "invalid") {
    return Failure(StepKind::kInvalid,
                   format("validation failed: {}", ProblemText(MemberOf(challenge, "error"))));
  }
  if (TextOf(order.json, "status") == "invalid") {
    return Failure(StepKind::kRefused, format("the order has failed or expired: {}",
                                              ProblemText(MemberOf(order.json, "error"))));
  }
  AcmeStep waiting{StepKind::kWaiting, "", std::max(order.retry_after, authorization.retry_after)};
  if (status != "pending") return waiting;
  // The CA may go on trying after an error (RFC 8555 8.2).
  if (MemberOf(challenge, "error").has_struct_value()) {
    waiting.text = ReasonLine(ProblemText(MemberOf(challenge, "error")));
  }
  const std::string url = TextOf(challenge, "url");
  if (url.empty()) return Failure(StepKind::kRefused, "the CA offers no HTTP-01 challenge");
  if (TextOf(challenge, "status") != "pending" || requested_[name] == url) return waiting;
  Reply started = Post(url, "{}");
  if (started.failure) {
    // Another node's request may have come first. The next look at the order tells.
    if (started.failure->kind == StepKind::kRefused) started.failure->kind = StepKind::kDeferred;
    return *started.failure;
  }
  requested_[name] = url;
  return {StepKind::kWaiting, "", started.retry_after};
}

AcmeStep AcmeClient::Finalize(const std::string& name, const Reply& order,
                              const std::string& key_pem) {
  const absl::StatusOr<std::string> request = SigningRequest(name, key_pem);
  if (!request.ok()) return Failure(StepKind::kRefused, Message(request.status()));
  Reply reply = Post(TextOf(order.json, "finalize"), format(R"({{"csr":"{}"}})", *request));
  if (reply.error == "badCSR" || reply.error == "badPublicKey") {
    reply.failure->text += "; `holdfast acme renew --new-key` replaces the key";
  }
  if (reply.failure && reply.error != "orderNotReady") return *reply.failure;
  if (TextOf(reply.json, "status") == "valid") return Download(reply);
  return {StepKind::kWaiting, "", reply.retry_after};
}

AcmeStep AcmeClient::Download(const Reply& order) {
  Reply chain = Post(TextOf(order.json, "certificate"));
  if (chain.failure) {
    // The certificate exists, although the CA's replicas may not have it yet.
    if (chain.failure->kind == StepKind::kRefused) chain.failure->kind = StepKind::kDeferred;
    return *chain.failure;
  }
  if (!HasOnlyCertificates(chain.http.body)) {
    return Failure(StepKind::kRefused, "the CA's chain contains something other than certificates");
  }
  return {StepKind::kIssued, std::move(chain.http.body)};
}

}  // namespace holdfast::node
