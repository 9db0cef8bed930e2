#include "node/config/stream_reader.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/text.h"
#include "node/config/config_values.h"
#include "node/config/stream_settings.h"
#include "proto/config.pb.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr int kStreamsMax = 256;
constexpr size_t kUnsubscribeUrlBytesMax = 200;
constexpr size_t kUnsubscribeTextBytesMax = 1000;

void ReadStreamUsers(const ConfigScope& scope, std::string_view field,
                     std::set<std::string, std::less<>>* users) {
  for (int i = 0; i < scope.CountOf(field); ++i) {
    std::string user = scope.Text(field, i);
    if (user.empty()) {
      scope.ProblemAt(field, i, "the user name is empty; expected the name of an SMTP AUTH user");
    }
    users->insert(std::move(user));
  }
}

void ReadStreamLimits(const ConfigScope& scope, StreamSettings* stream) {
  if (scope.Has("message_rate")) {
    const std::string text = scope.Text("message_rate");
    stream->message_rate = ParseRate(text);
    if (!stream->message_rate) {
      scope.Problem("message_rate", format("`{}` is not a valid rate; expected messages per time, "
                                           "such as \"50000/1h\"",
                                           text));
    }
  }
  if (scope.Has("expiry")) {
    scope.ReadDuration("expiry", &stream->expiry.emplace(),
                       {absl::Seconds(1), absl::Hours(24 * 365)});
  }
  scope.ReadNumber("queued_recipients_max", &stream->queued_recipients_max, 1,
                   std::numeric_limits<int64_t>::max());
}

void ReadStreamFeedback(const ConfigScope& scope, StreamSettings* stream) {
  if (scope.Has("return_domain")) {
    const std::string text = scope.Text("return_domain");
    stream->return_domain = text.starts_with('[') ? "" : smtp::DomainKey(text).value_or("");
    if (stream->return_domain.empty()) {
      scope.Problem("return_domain", format("`{}` is not a valid domain; expected a name such as "
                                            "\"bounce.example.com\"",
                                            text));
    }
  }
  scope.ReadFlag("allow_tracking", &stream->allow_tracking);
  if (stream->allow_tracking && !scope.Has("unsubscribe_url")) {
    scope.Problem("allow_tracking",
                  "tracking needs the public URL of the HTTP API; set unsubscribe_url");
  }
  if (!scope.Has("unsubscribe_url")) return;
  std::string& url = stream->unsubscribe_url;
  url = scope.Text("unsubscribe_url");
  if (url.size() > kUnsubscribeUrlBytesMax || !IsBaseUrl(url)) {
    scope.Problem("unsubscribe_url",
                  format("`{}` is not a valid URL; expected an https URL of at most {} characters "
                         "without query or fragment, such as \"https://mail.example.com\"",
                         url, kUnsubscribeUrlBytesMax));
  }
  while (url.ends_with('/')) url.pop_back();
}

void ReadUnsubscribePage(const ConfigScope& scope, UnsubscribeTexts* page) {
  const auto read = [&scope](std::string_view field, std::string* text) {
    if (scope.Has(field)) *text = scope.RequiredText(field);
    if (text->size() <= kUnsubscribeTextBytesMax) return;
    scope.Problem(field, format("the text is longer than {} bytes", kUnsubscribeTextBytesMax));
  };
  read("sender", &page->sender);
  read("title", &page->title);
  read("text", &page->text);
  read("done_title", &page->done_title);
  read("done_text", &page->done_text);
  scope.ReadText("language", &page->language);
  if (!IsPlainName(page->language) || page->language.find_first_of("._") != std::string::npos) {
    scope.Problem("language", format(R"(`{}` is not a language tag; expected "de" or "pt-BR")",
                                     page->language));
  }
}

StreamSettings ReadStream(const ConfigScope& scope) {
  StreamSettings stream;
  stream.name = scope.RequiredText("name");
  if (!stream.name.empty() && !IsPlainName(stream.name)) {
    scope.Problem("name", format("`{}` is not a valid stream name; expected 1 to 64 characters of "
                                 "a-z A-Z 0-9 - _ .",
                                 stream.name));
  }
  const std::optional<int> kind = scope.Enumerator("kind");
  stream.bulk = kind ? *kind == config::BULK : stream.name == kBulkStream;
  if (stream.name == kBulkStream && !stream.bulk) {
    scope.Problem("kind", "the built-in stream `bulk` is always of kind BULK; choose another name");
  }
  ReadStreamUsers(scope, "users", &stream.users);
  ReadStreamUsers(scope, "default_for", &stream.default_for);
  if (!stream.users.empty())
    stream.users.insert(stream.default_for.begin(), stream.default_for.end());
  ReadStreamLimits(scope, &stream);
  scope.ReadText("pool", &stream.pool);
  ReadStreamFeedback(scope, &stream);
  ReadUnsubscribePage(scope.Nested("unsubscribe_page"), &stream.unsubscribe_page);
  return stream;
}

void CheckStreamDefaults(const ConfigScope& scope, const StreamSettings& stream,
                         const Streams& earlier) {
  for (const auto& [name, other] : earlier.by_name) {
    for (const std::string& user : stream.default_for) {
      if (other.bulk != stream.bulk || !other.default_for.contains(user)) continue;
      scope.ProblemAt("default_for", 0,
                      format("`{}` is already the default stream of this kind for the user `{}`; "
                             "keep one",
                             name, user));
    }
  }
}

}  // namespace

std::shared_ptr<const Streams> ReadStreams(const ConfigScope& root) {
  auto streams = std::make_shared<Streams>();
  for (int i = 0; i < root.CountOf("streams"); ++i) {
    if (i == kStreamsMax) {
      root.ProblemAt("streams", i, format("too many streams; the maximum is {}", kStreamsMax));
      break;
    }
    const ConfigScope scope = root.Nested("streams", i);
    const StreamSettings stream = ReadStream(scope);
    CheckStreamDefaults(scope, stream, *streams);
    if (!stream.name.empty() && !streams->by_name.emplace(stream.name, stream).second) {
      scope.Problem("name", format("two streams are named `{}`; keep one", stream.name));
    }
  }
  StreamSettings bulk;
  bulk.name = kBulkStream;
  bulk.bulk = bulk.built_in = true;
  streams->by_name.emplace(kBulkStream, std::move(bulk));
  return streams;
}

}  // namespace holdfast::node
