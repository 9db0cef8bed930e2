#include "ops/cli/setup/setup_plan.h"

#include <absl/strings/match.h>
#include <google/protobuf/text_format.h>

#include <algorithm>

#include "base/crc32c.h"
#include "base/text.h"
#include "base/written_text.h"
#include "ops/cli/setup/provider_limits.h"
#include "proto/config.pb.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kGeneratedHeader =
    "# Written by `holdfast setup`, which leaves it alone once you have edited it. ";
constexpr size_t kSumDigits = 8;
constexpr const char* kDataDir = "/var/lib/holdfast";

std::string SumOf(std::string_view text) { return format("{:08x}", Crc32c(text)); }

std::string Quoted(std::string_view text) {
  std::string quoted = "\"";
  for (const char one : text) {
    if (one == '"' || one == '\\') quoted += '\\';
    quoted += one;
  }
  return quoted + '"';
}

std::string MxListenerLines(const SetupAnswers& answers) {
  const auto line = [](std::string_view address) {
    return format("listeners {{ address: {} roles: MX }}\n", Quoted(address));
  };
  if (answers.listener_lines) return *answers.listener_lines;
  if (!answers.listen.empty()) return line(answers.listen);
  // Without other clients, loopback is enough.
  if (answers.role != "backup-mx" && answers.trusted.empty() && answers.return_domain.empty()) {
    return line("127.0.0.1:25");
  }
  return line("0.0.0.0:25") + (answers.ipv6 ? line("[::]:25") : "");
}

// Converts "smtp.example.net:587" to a route's next hop without MX lookup. The Postfix form,
// "[smtp.example.net]:587", means the same, and "2001:db8::1" has no port.
std::string HopText(std::string_view hop) {
  std::string_view host = hop;
  std::string_view port;
  const size_t bracket = hop.find(']');
  if (hop.starts_with('[') && bracket != std::string_view::npos) {
    host = hop.substr(1, bracket - 1);
    port = hop.substr(bracket + 1);
  } else if (const size_t colon = hop.find(':');
             colon != std::string_view::npos && hop.rfind(':') == colon) {
    host = hop.substr(0, colon);
    port = hop.substr(colon);
  }
  return format("[{}]{}", host, port);
}

std::string BackupMxText(const SetupAnswers& answers) {
  std::string text;
  if (answers.hosted_domains) {
    text = format(
        "\n"
        "# For the domains in `holdfast hosted list`: recipients are verified at the primary,\n"
        "# forged senders get no bounces, and mail waits for up to 30 days.\n"
        "domain_profiles {{ name: {} verify: ASK_PRIMARY dsn: AUTHENTICATED expiry: \"30d\" }}\n",
        Quoted(kSetupProfile));
    if (!answers.relay_meanwhile || IsForwarderOnly(answers)) return text;
  }
  text +=
      "\n"
      "# List the valid recipients to avoid backscatter: see RelayDomain in man holdfast-policy.\n";
  for (const std::string& domain : answers.domains) {
    text += format("relay_domains {{ domain: {} }}\n", Quoted(domain));
    if (answers.next_hop.empty()) continue;
    text += format("routes {{ destination: {} next_hop: {} }}\n", Quoted(domain),
                   Quoted(HopText(answers.next_hop)));
  }
  return text +
         "\n"
         "# Allow for a long outage of the primary server.\n"
         "retry { waits: \"1m\" waits: \"5m\" waits: \"15m\" expiry: \"10d\" }\n";
}

// A listener that needs neither implicit TLS, the PROXY protocol nor SMTP AUTH.
bool IsPlain(const config::Listener& listener) {
  return listener.tls() != config::IMPLICIT && listener.proxy_from().empty() &&
         !listener.ignore_trusted_networks();
}

}  // namespace

absl::StatusOr<NodeFacts> FactsOf(std::string_view node_file) {
  const WrittenText written = ReadWrittenText(node_file);
  config::NodeConfig node;
  if (!written.problems.empty() ||
      !google::protobuf::TextFormat::ParseFromString(written.text, &node)) {
    return absl::InvalidArgumentError(
        "the node file has an error: run `holdfastd --check` for details");
  }
  NodeFacts facts;
  if (node.has_node_id()) facts.node_id = node.node_id();
  facts.hostname = node.hostname();
  const std::string data_dir = node.has_data_dir() ? node.data_dir() : "holdfast-data";
  facts.socket = node.admin().has_socket() ? node.admin().socket() : data_dir + "/admin.sock";
  facts.tls_files = {node.tls().certificate_file(), node.tls().key_file(),
                     node.api().tls().certificate_file(), node.api().tls().key_file()};
  facts.tls_files.erase("");
  if (node.listeners().empty()) return facts;
  const auto plain = std::find_if(node.listeners().begin(), node.listeners().end(), IsPlain);
  const std::string& listen =
      (plain == node.listeners().end() ? node.listeners().begin() : plain)->address();
  const size_t colon = listen.rfind(':');
  if (colon == std::string::npos)
    return absl::InvalidArgumentError("a listener in the node file has no port");
  facts.port = listen.substr(colon + 1);
  facts.address = listen.substr(0, colon);
  if (facts.address == "0.0.0.0" || facts.address == "[::]" || facts.address == "*")
    facts.address = "127.0.0.1";
  if (facts.address.starts_with('[')) {
    facts.address = facts.address.substr(1, facts.address.size() - 2);
  }
  return facts;
}

std::string PostmasterOf(std::string_view policy) {
  config::Policy parsed;
  const WrittenText written = ReadWrittenText(policy);
  return google::protobuf::TextFormat::ParseFromString(written.text, &parsed)
             ? parsed.postmaster_address()
             : "";
}

bool HasRelayDomain(std::string_view policy, std::string_view domain) {
  config::Policy parsed;
  if (!google::protobuf::TextFormat::ParseFromString(ReadWrittenText(policy).text, &parsed)) {
    return false;
  }
  return std::any_of(parsed.relay_domains().begin(), parsed.relay_domains().end(),
                     [domain](const config::RelayDomain& entry) {
                       return domain.empty() ||
                              absl::EqualsIgnoreCase(entry.domain(), ToAbsl(domain));
                     });
}

std::string NodeFileText(const SetupAnswers& answers) {
  std::string text = format(
      "{}# Reference: man holdfast-node\n"
      "node_id: 1\n"
      "data_dir: {}\n"
      "hostname: {}\n"
      "{}"
      "policy_file: {}\n"
      "secrets_key_file: {}\n",
      Remark(answers), Quoted(answers.data_dir.empty() ? kDataDir : answers.data_dir),
      Quoted(answers.hostname), MxListenerLines(answers),
      Quoted(answers.directory + "/policy.textproto"), Quoted(answers.directory + "/secrets.key"));
  if (!answers.user.empty()) text += format("user: {}\n", Quoted(answers.user));
  if (answers.role == "bulk") {
    text +=
        "# For a few clients with many connections, and many concurrent deliveries.\n"
        "sessions { sessions_max: 2000 sessions_per_client_max: 500 memory_bytes_max: 1073741824 "
        "}\n"
        "attempts { connections_max: 2000 memory_bytes_max: 536870912 }\n";
  }
  return text;
}

std::string PolicyText(const SetupAnswers& answers) {
  std::string text = format(
      "# Reference: man holdfast-policy. A node reads its policy file only at the first start.\n"
      "# To change the policy later, edit a copy of the current version:\n"
      "#   holdfast policy show > policy.textproto\n"
      "#   holdfast policy apply policy.textproto\n"
      "postmaster_address: {}\n"
      "root_to_postmaster: true\n\n"
      "# Networks that may relay to any destination.\n"
      "trusted_networks: \"127.0.0.0/8\"\n"
      "trusted_networks: \"::1\"\n",
      Quoted(answers.postmaster));
  for (const std::string& network : answers.trusted) {
    text += format("trusted_networks: {}{}", Quoted(network), kAnswerMark);
  }
  if (answers.recipient_delimiter) {
    text +=
        "\n# alice+shop matches an entry for alice in recipient lists and permitted senders.\n"
        "recipient_delimiter: \"+\"\n";
  }
  if (answers.role == "backup-mx") return text + BackupMxText(answers);
  if (!answers.next_hop.empty()) {
    text += format(
        "\n"
        "# The smarthost for all mail.\n"
        "routes {{ destination: \"*\" next_hop: {} }}{}",
        Quoted(HopText(answers.next_hop)), kAnswerMark);
  }
  if (answers.role == "bulk") {
    text +=
        "\n"
        "limits { messages_per_connection_max: 50 }\n"
        "# Bulk mail is soon out of date.\n"
        "retry { waits: \"5m\" waits: \"15m\" waits: \"1h\" expiry: \"2d\" }\n";
    // A file that was written without the recipient delimiter lacks these too.
    if (answers.recipient_delimiter && answers.next_hop.empty()) {
      text += format("\n{}", kProviderLimits);
    }
  }
  return text;
}

bool IsForwarderOnly(const SetupAnswers& answers) {
  return answers.role == "backup-mx" && answers.hosted_domains && answers.next_hop == "none";
}

std::string PrimaryOf(const SetupAnswers& answers, const std::string& domain) {
  if (IsForwarderOnly(answers) && !domain.empty()) return answers.next_hop;
  return answers.next_hop.empty() ? domain : HopText(answers.next_hop);
}

std::string ContactOf(const SetupAnswers& answers) {
  const std::string own = DomainOf(answers.postmaster);
  const bool would_wait = std::any_of(
      answers.domains.begin(), answers.domains.end(),
      [&own](const std::string& domain) { return absl::EqualsIgnoreCase(domain, own); });
  return would_wait ? "" : answers.postmaster;
}

std::string Signed(std::string_view text) {
  return format("{}Sum {}\n{}", kGeneratedHeader, SumOf(text), text);
}

bool IsUntouched(std::string_view file) {
  const size_t end = file.find('\n');
  if (!file.starts_with(kGeneratedHeader) || end == std::string_view::npos || end < kSumDigits)
    return false;
  return file.substr(end - kSumDigits, kSumDigits) == SumOf(file.substr(end + 1));
}

std::string_view AppendedText(std::string_view file) {
  constexpr size_t kGeneratedBytesMax = 64 << 10;
  for (size_t end = file.find('\n'); end < kGeneratedBytesMax; end = file.find('\n', end + 1)) {
    if (IsUntouched(file.substr(0, end + 1))) return file.substr(end + 1);
  }
  return {};
}

}  // namespace holdfast::cli
