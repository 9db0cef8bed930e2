#include "smtp/dns/resolv_conf.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "base/text.h"
#include "smtp/dns/file_words.h"

namespace holdfast::smtp {
namespace {

// Larger values are capped, as by the system resolver (resolv.conf(5)).
constexpr int kTimeoutSecondsMax = 30;
constexpr int kAttemptsMax = 5;
constexpr int kNdotsMax = 15;
constexpr size_t kSearchDomainsMax = 32;  // As in Kubernetes.

std::optional<NameServer> ReadServer(std::string_view word) {
  if (word.starts_with('[')) {
    const std::optional<Endpoint> endpoint = Endpoint::Parse(word);
    if (!endpoint) return std::nullopt;
    return NameServer{endpoint->address, endpoint->port, ""};
  }
  const size_t percent = std::min(word.find('%'), word.size());
  const std::optional<IpAddress> address = IpAddress::Parse(word.substr(0, percent));
  if (!address || (address->is_v4() && percent < word.size())) return std::nullopt;
  NameServer server{*address, kDnsPort, ""};
  if (percent < word.size()) server.zone = std::string(word.substr(percent + 1));
  return server;
}

// Parses "timeout:3": the number after `name`, at least 1. nullopt if it does not match.
std::optional<int> NumberOf(std::string_view option, std::string_view name, int most) {
  if (!option.starts_with(name)) return std::nullopt;
  option.remove_prefix(name.size());
  int number = 0;
  const auto [end, error] = std::from_chars(option.data(), option.data() + option.size(), number);
  if (error == std::errc::result_out_of_range) return most;
  if (error != std::errc() || end == option.data()) return std::nullopt;
  return std::clamp(number, 1, most);
}

void ReadOptions(std::string_view words, ResolvConf* conf) {
  while (true) {
    const std::string_view option = TakeWord(words);
    if (option.empty()) return;
    if (const auto seconds = NumberOf(option, "timeout:", kTimeoutSecondsMax)) {
      conf->timeout = absl::Seconds(*seconds);
    } else if (const auto attempts = NumberOf(option, "attempts:", kAttemptsMax)) {
      conf->attempts = *attempts;
    } else if (const auto dots = NumberOf(option, "ndots:", kNdotsMax)) {
      conf->ndots = *dots;
    } else if (option == "rotate") {
      conf->rotate = true;
    } else if (option == "use-vc") {
      conf->use_tcp = true;
    }
  }
}

std::vector<std::string> ReadSearchList(std::string_view words, size_t most) {
  std::vector<std::string> domains;
  while (domains.size() < most) {
    std::string_view domain = TakeWord(words);
    if (domain.empty()) break;
    if (domain.ends_with('.')) domain.remove_suffix(1);
    if (!domain.empty()) domains.emplace_back(domain);
  }
  return domains;
}

}  // namespace

std::vector<std::string> ResolvConf::SearchNames(std::string_view name) const {
  std::vector<std::string> names;
  // Docker sets ndots to 0, with which glibc still searches for a name without dots.
  if (name.ends_with('.') || std::ranges::count(name, '.') >= std::max(ndots, 1)) return names;
  for (const std::string& domain : search) names.push_back(format("{}.{}", name, domain));
  return names;
}

std::string NameServer::ToString() const {
  if (zone.empty()) return Endpoint{address, port}.ToString();
  return format("[{}%{}]:{}", address.ToString(), zone, port);
}

ResolvConf ReadResolvConf(std::string_view text) {
  ResolvConf conf;
  std::vector<NameServer> servers;
  std::string_view line;
  while (TakeLine(text, line)) {
    // "The keyword ... must start the line": the system resolver ignores indented ones too.
    if (line.starts_with(' ') || line.starts_with('\t')) continue;
    const std::string_view keyword = TakeWord(line);
    if (keyword == "options") ReadOptions(line, &conf);
    if (keyword == "search") conf.search = ReadSearchList(line, kSearchDomainsMax);
    if (keyword == "domain") conf.search = ReadSearchList(line, 1);
    if (keyword != "nameserver" || servers.size() >= kNameServersMax) continue;
    if (std::optional<NameServer> server = ReadServer(TakeWord(line))) {
      servers.push_back(*std::move(server));
    }
  }
  if (!servers.empty()) conf.servers = std::move(servers);
  return conf;
}

}  // namespace holdfast::smtp
