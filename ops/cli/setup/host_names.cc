#include "ops/cli/setup/host_names.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netinet/in.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr int kSeconds = 3;  // For each query to each resolver.
constexpr int kTries = 2;

std::string RecordText(const ns_msg& message, const ns_rr& row) {
  std::array<char, NS_MAXDNAME> text{};
  if (ns_rr_type(row) == ns_t_ptr) {
    if (ns_name_uncompress(ns_msg_base(message), ns_msg_end(message), ns_rr_rdata(row), text.data(),
                           text.size()) < 0) {
      return "";
    }
    std::string name = text.data();
    std::transform(name.begin(), name.end(), name.begin(),
                   [](unsigned char one) { return static_cast<char>(std::tolower(one)); });
    return name;
  }
  const bool is_ipv4 = ns_rr_type(row) == ns_t_a;
  if (ns_rr_rdlen(row) != (is_ipv4 ? sizeof(in_addr) : sizeof(in6_addr))) return "";
  inet_ntop(is_ipv4 ? AF_INET : AF_INET6, ns_rr_rdata(row), text.data(), text.size());
  return text.data();
}

std::vector<std::string> Ask(const std::string& name, ns_type type) {
  struct __res_state state{};
  if (res_ninit(&state) != 0) return {};
  state.retrans = kSeconds;
  state.retry = kTries;
  std::array<unsigned char, NS_MAXMSG> answer{};
  const int size = res_nquery(&state, name.c_str(), ns_c_in, type, answer.data(), answer.size());
  res_nclose(&state);
  std::vector<std::string> found;
  ns_msg message;
  if (size < 0 || ns_initparse(answer.data(), size, &message) != 0) return found;
  for (int i = 0; i < ns_msg_count(message, ns_s_an); ++i) {
    ns_rr row;
    if (ns_parserr(&message, ns_s_an, i, &row) != 0 || ns_rr_type(row) != type) continue;
    if (std::string text = RecordText(message, row); !text.empty())
      found.push_back(std::move(text));
  }
  return found;
}

}  // namespace

std::vector<std::string> AddressesOf(const std::string& name) {
  std::vector<std::string> addresses = Ask(name, ns_t_a);
  for (std::string& address : Ask(name, ns_t_aaaa)) addresses.push_back(std::move(address));
  return addresses;
}

std::vector<std::string> NamesOf(const std::string& address) {
  in_addr ipv4{};
  in6_addr ipv6{};
  std::string question;
  if (inet_pton(AF_INET, address.c_str(), &ipv4) == 1) {
    const auto* const bytes = reinterpret_cast<const unsigned char*>(&ipv4);
    question = format("{}.{}.{}.{}.in-addr.arpa", bytes[3], bytes[2], bytes[1], bytes[0]);
  } else if (inet_pton(AF_INET6, address.c_str(), &ipv6) == 1) {
    for (int i = 15; i >= 0; --i) {
      question += format("{:x}.{:x}.", ipv6.s6_addr[i] & 15, ipv6.s6_addr[i] >> 4);
    }
    question += "ip6.arpa";
  }
  return question.empty() ? std::vector<std::string>() : Ask(question, ns_t_ptr);
}

}  // namespace holdfast::cli
