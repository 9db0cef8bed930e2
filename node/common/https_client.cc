#include "node/common/https_client.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <curl/curl.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <deque>
#include <map>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/system_roots.h"

namespace holdfast::node {
namespace {

// A new request wakes the thread; this only bounds how long a lost wake-up could matter.
constexpr int kPollMilliseconds = 1000;
// The longest rate limits of public CAs last a week.
constexpr absl::Duration kRetryAfterMax = absl::Hours(8 * 24);

struct FreeUrl {
  void operator()(CURLU* url) const { curl_url_cleanup(url); }
};
struct FreeList {
  void operator()(curl_slist* list) const { curl_slist_free_all(list); }
};

std::string PartOf(CURLU* url, CURLUPart part) {
  char* text = nullptr;
  if (curl_url_get(url, part, &text, CURLU_DEFAULT_PORT) != CURLUE_OK) return "";
  std::string copy = text;
  curl_free(text);
  return copy;
}

struct Target {
  std::string host;
  std::string port;
  bool bypasses_proxy = false;
};

absl::StatusOr<Target> TargetOf(const HttpsRequest& request) {
  const std::unique_ptr<CURLU, FreeUrl> url(curl_url());
  HOLDFAST_CHECK(url != nullptr);
  const CURLUcode parsed = curl_url_set(url.get(), CURLUPART_URL, request.url.c_str(), 0);
  Target target{PartOf(url.get(), CURLUPART_HOST), PartOf(url.get(), CURLUPART_PORT)};
  if (parsed != CURLUE_OK || target.host.empty()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "not an https URL");
  }
  if (!PartOf(url.get(), CURLUPART_USER).empty() ||
      !PartOf(url.get(), CURLUPART_PASSWORD).empty()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "{}: the URL must not contain a password",
                      target.host);
  }
  std::string_view address = target.host;
  if (address.starts_with('[')) address = address.substr(1, address.size() - 2);
  const std::optional<smtp::IpAddress> ip = smtp::IpAddress::Parse(address);
  const bool loopback = ip && ip->IsLoopback();
  const std::string scheme = PartOf(url.get(), CURLUPART_SCHEME);
  target.bypasses_proxy = loopback || scheme == "http";
  if (scheme == "https") return target;
  // curl maps this name to loopback without asking a resolver.
  const bool local = loopback || absl::AsciiStrToLower(target.host) == "localhost";
  if (scheme == "http" && (request.plain_anywhere || (request.plain_on_loopback && local))) {
    return target;
  }
  return MakeStatus(absl::StatusCode::kInvalidArgument, "{}: only https is allowed, not {}",
                    target.host, scheme);
}

struct FreeTrustStore {
  void operator()(X509_STORE* store) const { X509_STORE_free(store); }
};
using TrustStore = std::unique_ptr<X509_STORE, FreeTrustStore>;

// The same CAs as for SMTP.
CURLcode TrustTheSystem(CURL*, void* context, void* shared) {
  SSL_CTX* const tls = static_cast<SSL_CTX*>(context);
  TrustStore& store = *static_cast<TrustStore*>(shared);
  if (store != nullptr) {
    SSL_CTX_set1_cert_store(tls, store.get());
    return CURLE_OK;
  }
  if (!smtp::UseSystemRoots(tls)) return CURLE_SSL_CACERT_BADFILE;
  if (X509_STORE_up_ref(SSL_CTX_get_cert_store(tls)) == 1) store.reset(SSL_CTX_get_cert_store(tls));
  return CURLE_OK;
}

void Append(const std::string& text, std::unique_ptr<curl_slist, FreeList>* list) {
  curl_slist* const longer = curl_slist_append(list->get(), text.c_str());
  HOLDFAST_CHECK(longer != nullptr);
  (void)list->release();
  list->reset(longer);
}

// "+host:443:192.0.2.1,[2001:db8::1]" for CURLOPT_RESOLVE; the + makes the entry expire.
std::string PlaceOf(const Target& target, const std::vector<std::string>& addresses) {
  std::string place = format("+{}:{}:", target.host, target.port);
  for (const std::string& address : addresses) {
    if (place.back() != ':') place += ',';
    place += !address.contains(':') ? address : format("[{}]", address);
  }
  return place;
}

struct FreeEasy {
  void operator()(CURL* easy) const { curl_easy_cleanup(easy); }
};

std::optional<absl::Time> HttpDate(const std::string& text) {
  for (const char* form :
       {"%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"}) {
    absl::Time time;
    if (absl::ParseTime(form, text, &time, nullptr)) return time;
  }
  return std::nullopt;
}

}  // namespace

std::string HeaderOf(const HttpsAnswer& answer, const std::string& name) {
  const auto found = answer.headers.find(name);
  return found == answer.headers.end() ? "" : found->second;
}

absl::Time RetryAfterOf(const HttpsAnswer& answer, absl::Time now) {
  const std::string text = HeaderOf(answer, "retry-after");
  absl::Duration delay;
  if (int64_t seconds = 0; absl::SimpleAtoi(text, &seconds)) {
    delay = absl::Seconds(seconds);
  } else if (const std::optional<absl::Time> date = HttpDate(text)) {
    delay = *date - HttpDate(HeaderOf(answer, "date")).value_or(now);  // By the server's clock.
  }
  return delay > absl::ZeroDuration() ? now + std::min(delay, kRetryAfterMax) : absl::UnixEpoch();
}

absl::Status CheckHttpsUrl(const HttpsRequest& request) { return TargetOf(request).status(); }

struct HttpsClient::Impl {
  struct Fetching {
    HttpsRequest request;
    Target target;
    Done done;
    std::unique_ptr<curl_slist, FreeList> headers;
    std::unique_ptr<curl_slist, FreeList> place;
    std::unique_ptr<CURL, FreeEasy> easy;
    std::string body;
    bool too_long = false;
    char error[CURL_ERROR_SIZE] = "";
  };

  static size_t Take(const char* bytes, size_t one, size_t count, void* to);
  void Prepare(Fetching* fetching);
  static absl::StatusOr<HttpsAnswer> AnswerOf(const Fetching& fetching, CURLcode code);
  void Run();
  // False when the client is stopping.
  bool TakeNew();
  void TakeEnded();

  CURLM* multi = nullptr;
  std::map<CURL*, std::unique_ptr<Fetching>> under_way;  // Used only by the thread.
  // Reading the CAs costs far more than a handshake, so overlapping requests share them.
  TrustStore system_trust;

  Mutex mutex;
  bool stopped ABSL_GUARDED_BY(mutex) = false;
  size_t count ABSL_GUARDED_BY(mutex) = 0;  // Pending requests.
  std::deque<std::unique_ptr<Fetching>> fresh ABSL_GUARDED_BY(mutex);
  std::thread thread ABSL_GUARDED_BY(mutex);
};

size_t HttpsClient::Impl::Take(const char* bytes, size_t one, size_t count, void* to) {
  Fetching& fetching = *static_cast<Fetching*>(to);
  const size_t size = one * count;
  if (fetching.body.size() + size > fetching.request.answer_bytes_max) {
    fetching.too_long = true;
    return 0;
  }
  fetching.body.append(bytes, size);
  return size;
}

void HttpsClient::Impl::Prepare(Fetching* fetching) {
  const HttpsRequest& request = fetching->request;
  fetching->easy.reset(curl_easy_init());
  CURL* const easy = fetching->easy.get();
  HOLDFAST_CHECK(easy != nullptr);
  const auto set = [easy](CURLoption option, auto value) {
    HOLDFAST_CHECK(curl_easy_setopt(easy, option, value) == CURLE_OK) << static_cast<int>(option);
  };
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https");  // TargetOf() has restricted the scheme.
  set(CURLOPT_REDIR_PROTOCOLS_STR, "https");
  set(CURLOPT_FOLLOWLOCATION, request.redirects_max > 0 ? 1L : 0L);
  set(CURLOPT_MAXREDIRS, static_cast<long>(request.redirects_max));
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(absl::ToInt64Milliseconds(request.timeout)));
  set(CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  set(CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  set(CURLOPT_CAINFO, static_cast<const char*>(nullptr));
  set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  if (std::string& pem = fetching->request.authority; !pem.empty()) {
    curl_blob authority{pem.data(), pem.size(), CURL_BLOB_COPY};
    set(CURLOPT_CAINFO_BLOB, &authority);
  } else {
    set(CURLOPT_SSL_CTX_FUNCTION, &TrustTheSystem);
    set(CURLOPT_SSL_CTX_DATA, static_cast<void*>(&system_trust));
  }
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_USERAGENT, "holdfast");
  if (fetching->target.bypasses_proxy) set(CURLOPT_NOPROXY, "*");
  if (!request.addresses.empty()) {
    Append(PlaceOf(fetching->target, request.addresses), &fetching->place);
    set(CURLOPT_RESOLVE, fetching->place.get());
  }
  for (const std::string& header : request.headers) Append(header, &fetching->headers);
  if (fetching->headers != nullptr) set(CURLOPT_HTTPHEADER, fetching->headers.get());
  if (request.body) {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body->size()));
    set(CURLOPT_POSTFIELDS, request.body->c_str());
  }
  set(CURLOPT_WRITEFUNCTION, &Take);
  set(CURLOPT_WRITEDATA, static_cast<void*>(fetching));
  set(CURLOPT_ERRORBUFFER, fetching->error);
}

absl::StatusOr<HttpsAnswer> HttpsClient::Impl::AnswerOf(const Fetching& fetching, CURLcode code) {
  const std::string& host = fetching.target.host;
  if (fetching.too_long) {
    return MakeStatus(absl::StatusCode::kResourceExhausted,
                      "{}: the response is larger than {} bytes", host,
                      fetching.request.answer_bytes_max);
  }
  if (code == CURLE_OPERATION_TIMEDOUT) {
    return MakeStatus(absl::StatusCode::kDeadlineExceeded, "{}: no answer within {}", host,
                      FromAbsl(absl::FormatDuration(fetching.request.timeout)));
  }
  if (code == CURLE_TOO_MANY_REDIRECTS) {
    return MakeStatus(absl::StatusCode::kResourceExhausted, "{}: more than {} redirects", host,
                      fetching.request.redirects_max);
  }
  if (code != CURLE_OK) {
    const char* const why = fetching.error[0] == 0 ? curl_easy_strerror(code) : fetching.error;
    const bool distrusted = code == CURLE_PEER_FAILED_VERIFICATION;
    return MakeStatus(
        distrusted ? absl::StatusCode::kUnauthenticated : absl::StatusCode::kUnavailable, "{}: {}",
        host, why);
  }
  HttpsAnswer answer;
  long status = 0;
  curl_easy_getinfo(fetching.easy.get(), CURLINFO_RESPONSE_CODE, &status);
  answer.code = static_cast<int>(status);
  char* type = nullptr;
  curl_easy_getinfo(fetching.easy.get(), CURLINFO_CONTENT_TYPE, &type);
  if (type != nullptr) answer.content_type = type;
  answer.body = fetching.body;
  curl_header* field = nullptr;
  while ((field = curl_easy_nextheader(fetching.easy.get(), CURLH_HEADER, -1, field)) != nullptr) {
    answer.headers.emplace(absl::AsciiStrToLower(field->name), field->value);
  }
  return answer;
}

bool HttpsClient::Impl::TakeNew() {
  std::deque<std::unique_ptr<Fetching>> taken;
  bool goes_on = true;
  {
    MutexLock lock(mutex);
    taken.swap(fresh);
    goes_on = !stopped;
  }
  for (std::unique_ptr<Fetching>& one : taken) {
    Prepare(one.get());
    CURL* const easy = one->easy.get();
    HOLDFAST_CHECK(curl_multi_add_handle(multi, easy) == CURLM_OK);
    under_way.emplace(easy, std::move(one));
  }
  return goes_on;
}

void HttpsClient::Impl::TakeEnded() {
  int left = 0;
  while (const CURLMsg* const message = curl_multi_info_read(multi, &left)) {
    if (message->msg != CURLMSG_DONE) continue;
    // The message is freed together with its handle.
    const CURLcode code = message->data.result;
    auto ended = under_way.extract(message->easy_handle);
    HOLDFAST_CHECK(!ended.empty());
    curl_multi_remove_handle(multi, ended.key());
    const std::unique_ptr<Fetching> fetching = std::move(ended.mapped());
    {
      MutexLock lock(mutex);
      --count;
    }
    fetching->done(AnswerOf(*fetching, code));
  }
}

void HttpsClient::Impl::Run() {
  while (TakeNew()) {
    int running = 0;
    HOLDFAST_CHECK(curl_multi_perform(multi, &running) == CURLM_OK);
    TakeEnded();
    if (under_way.empty()) system_trust.reset();
    HOLDFAST_CHECK(curl_multi_poll(multi, nullptr, 0, kPollMilliseconds, nullptr) == CURLM_OK);
  }
  for (const auto& [easy, fetching] : under_way) {
    curl_multi_remove_handle(multi, easy);
    fetching->done(absl::CancelledError("the node is stopping"));
  }
  under_way.clear();
}

HttpsClient::HttpsClient() : impl_(std::make_unique<Impl>()) {
  static const CURLcode kReady = curl_global_init(CURL_GLOBAL_DEFAULT);
  HOLDFAST_CHECK(kReady == CURLE_OK) << curl_easy_strerror(kReady);
  impl_->multi = curl_multi_init();
  HOLDFAST_CHECK(impl_->multi != nullptr);
}

HttpsClient::~HttpsClient() {
  Stop();
  curl_multi_cleanup(impl_->multi);
}

void HttpsClient::Fetch(HttpsRequest request, Done done) {
  absl::StatusOr<Target> target = TargetOf(request);
  absl::Status refused = target.status();
  if (refused.ok()) {
    auto fetching = std::make_unique<Impl::Fetching>();
    fetching->request = std::move(request);
    fetching->target = *std::move(target);
    MutexLock lock(impl_->mutex);
    if (impl_->stopped) {
      refused = absl::CancelledError("the node is stopping");
    } else if (impl_->count >= kRequestsMax) {
      refused = absl::AbortedError("too many concurrent HTTPS requests");
    } else {
      fetching->done = done;  // A copy, since a refusal also calls `done`.
      ++impl_->count;
      impl_->fresh.push_back(std::move(fetching));
      if (!impl_->thread.joinable()) impl_->thread = std::thread([this] { impl_->Run(); });
    }
  }
  if (!refused.ok()) return done(std::move(refused));
  curl_multi_wakeup(impl_->multi);
}

void HttpsClient::Stop() {
  std::thread thread;
  {
    MutexLock lock(impl_->mutex);
    impl_->stopped = true;
    thread.swap(impl_->thread);
  }
  curl_multi_wakeup(impl_->multi);
  if (thread.joinable()) thread.join();
}

}  // namespace holdfast::node
