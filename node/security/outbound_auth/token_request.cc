#include "node/security/outbound_auth/token_request.h"

#include <absl/strings/escaping.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>
#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>
#include <optional>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

using google::protobuf::Struct;

// expires_in is optional (RFC 6749 5.1).
constexpr absl::Duration kLifetimeDefault = absl::Minutes(10);
constexpr absl::Duration kLifetimeMax = absl::Hours(24);
// Google's maximum.
constexpr absl::Duration kAssertionLifetime = absl::Hours(1);
constexpr size_t kWordsBytesMax = 300;

std::optional<Struct> ParseJson(std::string_view text) {
  Struct fields;
  const auto parsed = google::protobuf::util::JsonStringToMessage(
      google::protobuf::StringPiece(text.data(), text.size()), &fields);
  if (!parsed.ok()) return std::nullopt;
  return fields;
}

std::string TextIn(const Struct& fields, const std::string& name) {
  const auto found = fields.fields().find(name);
  return found == fields.fields().end() ? "" : found->second.string_value();
}

// Some servers send the number as a string.
absl::Duration LifetimeIn(const Struct& fields) {
  const auto found = fields.fields().find("expires_in");
  if (found == fields.fields().end()) return kLifetimeDefault;
  double seconds = found->second.number_value();
  const std::string& text = found->second.string_value();
  if (!text.empty()) std::from_chars(text.data(), text.data() + text.size(), seconds);
  if (!(seconds > 0)) return kLifetimeDefault;
  return std::min(absl::Seconds(seconds), kLifetimeMax);
}

std::string Encoded(std::string_view text) {
  std::string encoded;
  for (const char c : text) {
    const bool plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                       c == '-' || c == '.' || c == '_' || c == '~';
    encoded += plain ? std::string(1, c) : format("%{:02X}", static_cast<unsigned char>(c));
  }
  return encoded;
}

std::string Form(std::initializer_list<std::pair<std::string_view, std::string_view>> fields) {
  std::string form;
  for (const auto& [name, value] : fields) {
    if (value.empty()) continue;
    form += format("{}{}={}", form.empty() ? "" : "&", name, Encoded(value));
  }
  return form;
}

// Without padding, as JSON Web Tokens require (RFC 7515 section 2).
std::string Base64Url(std::string_view bytes) {
  std::string text = absl::WebSafeBase64Escape(ToAbsl(bytes));
  while (text.ends_with('=')) text.pop_back();
  return text;
}

std::string Json(std::initializer_list<std::pair<std::string, std::string>> texts,
                 std::initializer_list<std::pair<std::string, int64_t>> numbers = {}) {
  Struct fields;
  for (const auto& [name, value] : texts) {
    if (!value.empty()) (*fields.mutable_fields())[name].set_string_value(value);
  }
  for (const auto& [name, value] : numbers) {
    (*fields.mutable_fields())[name].set_number_value(static_cast<double>(value));
  }
  std::string json;
  (void)google::protobuf::util::MessageToJsonString(fields, &json);
  return json;
}

// RS256. Empty if `pem` is not an RSA key.
std::string Signature(const std::string& pem, const std::string& text) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> bio(
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), &BIO_free);
  // Without a callback of its own OpenSSL would ask the terminal for a passphrase.
  const auto refuse = [](char*, int, int, void*) { return -1; };
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(bio.get(), nullptr, refuse, nullptr), &EVP_PKEY_free);
  if (key == nullptr || EVP_PKEY_get_base_id(key.get()) != EVP_PKEY_RSA) return "";
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                        &EVP_MD_CTX_free);
  const auto* const bytes = reinterpret_cast<const unsigned char*>(text.data());
  size_t size = 0;
  if (EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key.get()) != 1 ||
      EVP_DigestSign(context.get(), nullptr, &size, bytes, text.size()) != 1) {
    return "";
  }
  std::string signature(size, '\0');
  auto* const out = reinterpret_cast<unsigned char*>(signature.data());
  if (EVP_DigestSign(context.get(), out, &size, bytes, text.size()) != 1) return "";
  signature.resize(size);
  return signature;
}

// The first line, with secrets redacted.
std::string Words(std::string text, const TokenSecrets& secrets) {
  for (const std::string& secret : {secrets.client_secret, secrets.refresh_token}) {
    for (size_t at = 0; !secret.empty() && (at = text.find(secret, at)) != std::string::npos;) {
      text.replace(at, secret.size(), "...");
    }
  }
  text.resize(std::min(text.find_first_of("\r\n"), text.size()));
  if (text.ends_with('.')) text.pop_back();
  return smtp::Printable(text, kWordsBytesMax);
}

std::string Advice(const OAuthSettings& oauth, const std::string& error) {
  const auto set = [](const std::string& secret, std::string_view what) {
    return format("; update the {} with `holdfast secret set {}`", what, secret);
  };
  if (error == "invalid_client" && !oauth.client_secret.empty()) {
    return set(oauth.client_secret, "client secret");
  }
  if (error != "invalid_grant") return "";
  if (!oauth.refresh_token.empty()) return set(oauth.refresh_token, "refresh token");
  return oauth.service_account.empty() ? "" : set(oauth.service_account, "key file");
}

}  // namespace

std::string TokenServerOf(const OAuthSettings& oauth) {
  std::string_view host = oauth.token_url;
  host.remove_prefix(std::min(host.find("://") + 3, host.size()));
  return std::string(host.substr(0, host.find('/')));
}

absl::StatusOr<std::string> MakeTokenForm(const OAuthSettings& oauth, const std::string& user,
                                          const TokenSecrets& secrets, absl::Time now) {
  if (!oauth.service_account.empty()) {
    const std::optional<Struct> file = ParseJson(secrets.service_account);
    const std::string email = file ? TextIn(*file, "client_email") : "";
    const std::string text =
        Base64Url(Json({{"alg", "RS256"},
                        {"typ", "JWT"},
                        {"kid", file ? TextIn(*file, "private_key_id") : ""}})) +
        "." +
        Base64Url(
            Json({{"iss", email}, {"sub", user}, {"scope", oauth.scope}, {"aud", oauth.token_url}},
                 {{"iat", absl::ToUnixSeconds(now)},
                  {"exp", absl::ToUnixSeconds(now + kAssertionLifetime)}}));
    const std::string signature = file ? Signature(TextIn(*file, "private_key"), text) : "";
    if (email.empty() || signature.empty()) {
      return MakeStatus(
          absl::StatusCode::kInvalidArgument,
          "the secret `{0}` is not a service account key file; store the file from Google's "
          "console with `holdfast secret set {0} < key.json`",
          oauth.service_account);
    }
    return Form({{"grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"},
                 {"assertion", text + "." + Base64Url(signature)}});
  }
  const bool refreshes = !oauth.refresh_token.empty();
  return Form({{"grant_type", refreshes ? "refresh_token" : "client_credentials"},
               {"client_id", oauth.client_id},
               {"client_secret", secrets.client_secret},
               {"refresh_token", secrets.refresh_token},
               {"scope", oauth.scope}});
}

absl::StatusOr<TokenAnswer> ReadTokenAnswer(const OAuthSettings& oauth, const TokenSecrets& secrets,
                                            int code, std::string_view body) {
  constexpr int kOk = 200;
  const std::string server = TokenServerOf(oauth);
  const std::optional<Struct> fields = ParseJson(body);
  const std::string error = fields ? TextIn(*fields, "error") : "";
  if (!error.empty()) {
    const std::string words = Words(TextIn(*fields, "error_description"), secrets);
    return MakeStatus(absl::StatusCode::kPermissionDenied, "{} rejected the token request: {}{}{}",
                      server, Words(error, secrets), words.empty() ? "" : format(" ({})", words),
                      Advice(oauth, error));
  }
  TokenAnswer answer;
  if (fields) answer.token = TextIn(*fields, "access_token");
  // The token is sent in one SMTP line, delimited by control characters.
  const bool is_clean = std::all_of(answer.token.begin(), answer.token.end(),
                                    [](char c) { return c > ' ' && c < 0x7f; });
  if (code != kOk || answer.token.empty() || !is_clean) {
    return MakeStatus(absl::StatusCode::kUnavailable, "{} returned HTTP status {} without a token",
                      server, code);
  }
  answer.lifetime = LifetimeIn(*fields);
  answer.refresh_token = TextIn(*fields, "refresh_token");
  if (answer.refresh_token == secrets.refresh_token) answer.refresh_token.clear();
  return answer;
}

}  // namespace holdfast::node
