#include "ops/cli/setup/setup_answers.h"

#include <arpa/inet.h>

#include <array>
#include <charconv>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kRemark = "# holdfast setup --";
constexpr std::array<const char*, 3> kRoles = {"smarthost", "backup-mx", "bulk"};
// Shorter prefixes would cover a large part of the internet.
constexpr int kIpv4PrefixMin = 8;
constexpr int kIpv6PrefixMin = 7;

template <typename... Args>
absl::Status InvalidAnswer(fmt::format_string<Args...> text, Args&&... args) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, text, std::forward<Args>(args)...);
}

bool HasOddCharacters(std::string_view text) {
  return text.find_first_of(" \t\r\n\"'\\;,") != std::string_view::npos;
}

// Catches an answer that was meant for another question; the node validates strictly.
bool LooksLikeName(std::string_view name) {
  return name.contains('.') && !name.starts_with('.') && !HasOddCharacters(name) &&
         name.find_first_of("@/:<>[]") == std::string_view::npos;
}

// In lower case and without a trailing dot.
std::string PlainName(std::string_view text) {
  std::string name = absl::AsciiStrToLower(ToAbsl(Trimmed(text)));
  if (name.ends_with('.')) name.pop_back();
  return name;
}

// A field with its option; Remark() and Recall() need both.
std::vector<std::pair<const char*, std::string*>> WordsOf(SetupAnswers& answers) {
  return {{"role", &answers.role},
          {"hostname", &answers.hostname},
          {"postmaster", &answers.postmaster},
          {"next-hop", &answers.next_hop},
          {"listen", &answers.listen},
          {"return-domain", &answers.return_domain},
          {"data", &answers.data_dir}};
}

std::vector<std::pair<const char*, std::vector<std::string>*>> ListsOf(SetupAnswers& answers) {
  return {{"trust", &answers.trusted}, {"domain", &answers.domains}};
}

}  // namespace

absl::Status ReadRole(std::string& role) {
  const std::string given = PlainName(role);
  for (size_t i = 0; i < kRoles.size(); ++i) {
    if (given != kRoles[i] && given != std::to_string(i + 1)) continue;
    role = kRoles[i];
    return absl::OkStatus();
  }
  return InvalidAnswer("invalid --role `{}`: expected smarthost, backup-mx or bulk", role);
}

absl::Status ReadHostname(std::string& name) {
  const std::string plain = PlainName(name);
  if (!LooksLikeName(plain)) {
    return InvalidAnswer(
        "invalid --hostname `{}`: expected a fully qualified name, such as relay.example.com",
        name);
  }
  name = plain;
  return absl::OkStatus();
}

absl::Status ReadPostmaster(std::string& address) {
  std::string_view plain = Trimmed(address);
  if (plain.starts_with('<') && plain.ends_with('>')) plain = plain.substr(1, plain.size() - 2);
  if (plain.find('@') == 0 || HasOddCharacters(plain) || !LooksLikeName(DomainOf(plain))) {
    return InvalidAnswer(
        "invalid --postmaster `{}`: expected a mail address, such as ops@example.com", address);
  }
  address = std::string(plain);
  return absl::OkStatus();
}

absl::Status ReadDomain(std::string& domain) {
  const std::string plain = PlainName(domain);
  if (!LooksLikeName(plain)) {
    return InvalidAnswer("invalid --domain `{}`: expected a domain, such as example.com", domain);
  }
  domain = plain;
  return absl::OkStatus();
}

absl::Status ReadNetwork(std::string& network) {
  const std::string_view plain = Trimmed(network);
  const size_t slash = plain.find('/');
  const std::string base(plain.substr(0, slash));
  std::array<unsigned char, sizeof(in6_addr)> bytes{};
  const int family = !base.contains(':') ? AF_INET : AF_INET6;
  const int bits = family == AF_INET ? 32 : 128;
  int prefix = bits;
  bool is_network = inet_pton(family, base.c_str(), bytes.data()) == 1;
  if (slash != std::string_view::npos) {
    const char* const end = plain.data() + plain.size();
    const auto [stop, error] = std::from_chars(plain.data() + slash + 1, end, prefix);
    is_network = is_network && error == std::errc() && stop == end && prefix >= 0 && prefix <= bits;
  }
  if (!is_network) {
    return InvalidAnswer("invalid --trust `{}`: expected a network, such as 192.0.2.0/24", network);
  }
  if (prefix < (family == AF_INET ? kIpv4PrefixMin : kIpv6PrefixMin)) {
    return InvalidAnswer(
        "--trust {} would create an open relay: specify only the networks of your own clients",
        plain);
  }
  // "192.0.2.10/24" means the network in which that address is.
  for (int bit = prefix; bit < bits; ++bit) {
    bytes[static_cast<size_t>(bit) / 8] &= static_cast<unsigned char>(~(0x80 >> (bit % 8)));
  }
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(family, bytes.data(), text.data(), text.size());
  network = format("{}/{}", text.data(), prefix);
  return absl::OkStatus();
}

absl::Status ReadAnswers(SetupAnswers& answers) {
  HOLDFAST_RETURN_IF_ERROR(ReadRole(answers.role));
  HOLDFAST_RETURN_IF_ERROR(ReadHostname(answers.hostname));
  HOLDFAST_RETURN_IF_ERROR(ReadPostmaster(answers.postmaster));
  if (answers.role == "backup-mx" && answers.domains.empty()) {
    return InvalidAnswer("a backup MX needs at least one --domain");
  }
  return ReadGivenAnswers(answers);
}

absl::Status ReadGivenAnswers(SetupAnswers& answers) {
  if (!answers.role.empty()) HOLDFAST_RETURN_IF_ERROR(ReadRole(answers.role));
  if (!answers.hostname.empty()) HOLDFAST_RETURN_IF_ERROR(ReadHostname(answers.hostname));
  if (!answers.postmaster.empty()) HOLDFAST_RETURN_IF_ERROR(ReadPostmaster(answers.postmaster));
  for (std::string& domain : answers.domains) HOLDFAST_RETURN_IF_ERROR(ReadDomain(domain));
  for (std::string& network : answers.trusted) HOLDFAST_RETURN_IF_ERROR(ReadNetwork(network));
  for (const auto& [option, text] : WordsOf(answers)) {
    *text = std::string(Trimmed(*text));
    if (!HasOddCharacters(*text)) continue;
    return InvalidAnswer("--{} contains a space or another invalid character: `{}`", option, *text);
  }
  return absl::OkStatus();
}

std::string Remark(const SetupAnswers& answers) {
  SetupAnswers copy = answers;
  std::string text = "# holdfast setup";
  for (const auto& [option, value] : WordsOf(copy)) {
    if (!value->empty()) text += format(" --{} {}", option, *value);
  }
  for (const auto& [option, values] : ListsOf(copy)) {
    for (const std::string& value : *values) text += format(" --{} {}", option, value);
  }
  return text + '\n';
}

void Recall(std::string_view node_file, SetupAnswers& answers) {
  const size_t begin = node_file.find(kRemark);
  if (begin == std::string_view::npos) return;
  std::string_view line = node_file.substr(begin, node_file.find('\n', begin) - begin);
  SetupAnswers before;
  while (true) {
    const size_t flag = line.find(" --");
    if (flag == std::string_view::npos) break;
    line.remove_prefix(flag + 3);
    const size_t blank = line.find(' ');
    if (blank == std::string_view::npos) break;
    const std::string_view option = line.substr(0, blank);
    line.remove_prefix(blank + 1);
    const std::string value(Trimmed(line.substr(0, line.find(' '))));
    for (const auto& [name, text] : WordsOf(before)) {
      if (option == name) *text = value;
    }
    for (const auto& [name, values] : ListsOf(before)) {
      if (option == name) values->push_back(value);
    }
  }
  const auto known = WordsOf(before);
  const auto wanted = WordsOf(answers);
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (wanted[i].second->empty()) *wanted[i].second = *known[i].second;
  }
  if (answers.trusted.empty()) answers.trusted = before.trusted;
  if (answers.domains.empty()) answers.domains = before.domains;
}

SetupAnswers AnswersWithout(SetupAnswers all, SetupAnswers given) {
  const auto kept = WordsOf(all);
  const auto dropped = WordsOf(given);
  for (size_t i = 0; i < kept.size(); ++i) {
    if (!dropped[i].second->empty()) kept[i].second->clear();
  }
  if (!given.trusted.empty()) all.trusted.clear();
  if (!given.domains.empty()) all.domains.clear();
  return all;
}

std::string DomainOf(std::string_view address) {
  const size_t at = address.rfind('@');
  return at == std::string_view::npos ? "" : std::string(address.substr(at + 1));
}

}  // namespace holdfast::cli
