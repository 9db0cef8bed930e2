#include "node/http/api_server/http_parser.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <limits>
#include <utility>

#include "base/text.h"
#include "node/inbound/api/form.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

ApiProblem MalformedHttp(std::string_view why) {
  return {400, "invalid_request", format("The request is not valid HTTP: {}.", why)};
}

ApiProblem HttpHeaderTooLarge() {
  return {431, "too_large",
          format("The request's header must have at most {} bytes and {} fields.",
                 kHttpHeaderBytesMax, kHttpFieldsMax)};
}

// It becomes part of URLs in responses.
bool IsHostAndPort(std::string_view text) {
  return !text.empty() && text.size() <= 261 && std::all_of(text.begin(), text.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view(".-_:[]").contains(c);
  });
}

}  // namespace

class HttpRequestParser::Impl final : public boost::beast::http::basic_parser</*isRequest=*/true> {
 public:
  Impl(ApiRequest* request, HttpSyntax syntax)
      : request_(*request), is_strict_(syntax == HttpSyntax::kStrict) {
    header_limit(kHttpHeaderBytesMax);
    body_limit(std::numeric_limits<uint64_t>::max());
  }

  size_t Feed(std::string_view bytes) {
    if (bytes.empty() || problem || is_done()) return 0;
    const bool had_head = is_header_done();
    Error error;
    // RFC 9112 section 2.2: empty lines may precede the request line.
    size_t used = got_some() ? 0 : std::min(bytes.find_first_not_of("\r\n"), bytes.size());
    bytes.remove_prefix(used);
    used += put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
    if (!had_head) header_bytes_ += used;
    if (error == boost::beast::http::error::header_limit || header_bytes_ > kHttpHeaderBytesMax ||
        fields_ > kHttpFieldsMax) {
      problem = HttpHeaderTooLarge();
    } else if (error && error != boost::beast::http::error::need_more) {
      problem = MalformedHttp(error.message());
    } else if (!had_head && is_header_done()) {
      problem = ReadHead();
    }
    return used;
  }

  HttpHead head;
  std::optional<ApiProblem> problem;

 private:
  using Error = boost::beast::error_code;
  using Text = boost::beast::string_view;

  void on_request_impl(boost::beast::http::verb, Text method, Text target, int version,
                       Error&) override {
    head.wants_body = method != "HEAD";
    request_.is_head = !head.wants_body;
    request_.method = head.wants_body ? std::string(method) : "GET";
    target_ = std::string(target);
    head.is_http_1_0 = version < 11;
  }
  void on_field_impl(boost::beast::http::field, Text name, Text value, Error&) override {
    if (++fields_ > kHttpFieldsMax || head_read_) return;  // Trailer fields are ignored.
    request_.headers.push_back({smtp::ToLowerAscii(std::string(name)), std::string(value)});
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(boost::beast::http::field, Text, Text, Error&) override { ++fields_; }
#endif
  size_t on_body_impl(Text piece, Error&) override {
    request_.body.append(piece.data(), piece.size());
    return piece.size();
  }
  size_t on_chunk_body_impl(uint64_t, Text piece, Error& error) override {
    return on_body_impl(piece, error);
  }
  void on_response_impl(int, Text, int, Error&) override {}
  void on_header_impl(Error&) override { head_read_ = true; }
  void on_body_init_impl(const boost::optional<uint64_t>&, Error&) override {}
  void on_chunk_header_impl(uint64_t, Text, Error&) override {}
  void on_finish_impl(Error&) override {}

  std::optional<ApiProblem> ReadHead() {
    if (!chunked()) head.body_bytes = content_length().value_or(0);
    head.keep_alive = keep_alive() && !(is_strict_ && head.is_http_1_0);
    ApiFields& fields = request_.headers;
    for (const std::string_view name : {"host", "authorization", "transfer-encoding"}) {
      if (name == "host" && !is_strict_) continue;
      const auto is_named = [name](const ApiField& field) { return field.name == name; };
      if (std::count_if(fields.begin(), fields.end(), is_named) > 1) {
        return MalformedHttp(format("the field {} occurs twice", name));
      }
    }
    if (const auto coding = request_.Header("transfer-encoding")) {
      if (head.is_http_1_0 || !smtp::EqualsIgnoreCase(*coding, "chunked")) {
        return MalformedHttp("the only supported Transfer-Encoding is chunked, in HTTP/1.1");
      }
    }
    // On lenient listeners only the admin API takes a body, and Connect prescribes another error.
    if (is_strict_ && !smtp::EqualsIgnoreCase(
                          request_.Header("content-encoding").value_or("identity"), "identity")) {
      return ApiProblem{415, "unsupported_media_type", "The body must not be compressed."};
    }
    head.expects_continue =
        !head.is_http_1_0 &&
        smtp::EqualsIgnoreCase(request_.Header("expect").value_or(""), "100-continue");
    head.host = request_.Header("host").value_or("");
    head.authorization = request_.Header("authorization").value_or("");
    std::erase_if(fields, [](const ApiField& field) { return field.name == "authorization"; });
    return ReadTarget();
  }

  std::optional<ApiProblem> ReadTarget() {
    std::string_view target = target_;
    // RFC 9112 section 3.2.2.
    if (target.starts_with("http://") || target.starts_with("https://")) {
      target.remove_prefix(target.find('/') + 2);
      head.host = target.substr(0, target.find_first_of("/?"));
      target.remove_prefix(head.host.size());
    }
    if (is_strict_ && !IsHostAndPort(head.host) && (!head.is_http_1_0 || !head.host.empty())) {
      return MalformedHttp("the field Host is missing or invalid");
    }
    request_.path = target.substr(0, target.find('?'));
    target.remove_prefix(std::min(request_.path.size() + 1, target.size()));
    absl::StatusOr<ApiFields> query = ParseUrlEncoded(target);
    if (!query.ok()) return MalformedHttp(format("the query {}", Message(query.status())));
    request_.query = *std::move(query);
    return std::nullopt;
  }

  ApiRequest& request_;
  const bool is_strict_;
  std::string target_;
  size_t header_bytes_ = 0;
  size_t fields_ = 0;
  bool head_read_ = false;
};

HttpRequestParser::HttpRequestParser(ApiRequest* request, HttpSyntax syntax)
    : impl_(std::make_unique<Impl>(request, syntax)) {}
HttpRequestParser::~HttpRequestParser() = default;

size_t HttpRequestParser::Feed(std::string_view bytes) { return impl_->Feed(bytes); }
bool HttpRequestParser::has_head() const { return impl_->is_header_done(); }
bool HttpRequestParser::done() const { return impl_->is_done(); }
const HttpHead& HttpRequestParser::head() const { return impl_->head; }
const std::optional<ApiProblem>& HttpRequestParser::problem() const { return impl_->problem; }

}  // namespace holdfast::node
