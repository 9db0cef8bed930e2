#include "ops/cli/postfix/postfix_hop.h"

#include <algorithm>
#include <iterator>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/network_address.h"

namespace holdfast::cli {

PostfixTransports::PostfixTransports(const std::vector<PostfixService>& services)
    : is_given_(!services.empty()) {
  for (const PostfixService& service : services) {
    if (service.type == "unix") by_name_.emplace(service.name, &service);
  }
}

const PostfixService* PostfixTransports::Find(std::string_view name) const {
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? nullptr : found->second;
}

std::string PostfixTransports::CommandOf(std::string_view name) const {
  if (const PostfixService* const service = Find(name)) return service->command;
  if (is_given_) return "";
  if (name == "relay") return "smtp";
  constexpr std::string_view kKnown[] = {"smtp",    "lmtp",  "local", "virtual",
                                         "discard", "error", "retry"};
  const bool is_known = std::find(std::begin(kKnown), std::end(kKnown), name) != std::end(kKnown);
  return is_known ? std::string(name) : "";
}

std::string PostfixPort(std::string_view text) {
  for (const auto& [name, port] : {std::pair("smtp", "25"),
                                   {"submission", "587"},
                                   {"smtps", "465"},
                                   {"submissions", "465"},
                                   {"ssmtp", "465"},
                                   {"urd", "465"},
                                   {"lmtp", "24"}}) {
    if (text == name) return port;
  }
  return std::string(text);
}

PostfixHop ReadPostfixHop(std::string_view text) {
  PostfixHop hop;
  const std::vector<std::string> words = SplitPostfixList(text);
  if (words.empty()) return hop;
  hop.text = words.front();
  hop.others.assign(words.begin() + 1, words.end());
  std::string_view rest = hop.text;
  for (const std::string_view prefix : {"inet:", "inet6:"}) {
    if (rest.starts_with(prefix)) rest.remove_prefix(prefix.size());
  }
  const size_t close = rest.find(']');
  if (rest.starts_with('[') && close != std::string_view::npos) {
    hop.is_host = true;
    hop.host = rest.substr(1, close - 1);
    rest.remove_prefix(close + 1);
    if (rest.starts_with(':')) hop.port = PostfixPort(rest.substr(1));
  } else if (node::ParseIpAddress(rest)) {
    hop.host = rest;
  } else {
    const size_t colon = std::min(rest.rfind(':'), rest.size());
    hop.host = rest.substr(0, colon);
    if (colon < rest.size()) hop.port = PostfixPort(rest.substr(colon + 1));
  }
  if (node::ParseIpAddress(hop.host)) hop.is_host = true;
  return hop;
}

PostfixDelivery ReadPostfixDelivery(std::string_view text, const PostfixTransports& transports) {
  PostfixDelivery delivery;
  const size_t colon = std::min(text.find(':'), text.size());
  delivery.transport = Trimmed(text.substr(0, colon));
  const std::string_view next = Trimmed(text.substr(std::min(colon + 1, text.size())));
  if (delivery.transport.empty()) {
    delivery.transport = "smtp";
    if (next.empty()) return delivery;
    delivery.kind = PostfixDelivery::Kind::kSend;
    delivery.hop = ReadPostfixHop(next);
    return delivery;
  }
  const std::string command = transports.CommandOf(delivery.transport);
  if (delivery.transport == "retry") {
    delivery.kind = PostfixDelivery::Kind::kRetry;
  } else if (delivery.transport == "error" || command == "error") {
    delivery.kind = PostfixDelivery::Kind::kRefuse;
  } else if (command == "smtp" ||
             (command == "lmtp" && !next.empty() && !next.starts_with("unix:"))) {
    delivery.kind = PostfixDelivery::Kind::kSend;
    delivery.hop = ReadPostfixHop(next);
  } else if (command == "lmtp") {
    delivery.kind = PostfixDelivery::Kind::kNone;
    delivery.why = "LMTP needs a TCP address, such as lmtp:inet:127.0.0.1:24";
  } else if (command == "discard") {
    delivery.kind = PostfixDelivery::Kind::kDiscard;
  } else {
    delivery.kind = PostfixDelivery::Kind::kNone;
    delivery.why = command.empty()
                       ? format("master.cf has no transport `{}`", delivery.transport)
                       : format("`{}` is not an SMTP transport ({})", delivery.transport, command);
  }
  return delivery;
}

}  // namespace holdfast::cli
