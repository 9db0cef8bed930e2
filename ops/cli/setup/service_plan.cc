#include "ops/cli/setup/service_plan.h"

#include <absl/strings/escaping.h>
#include <google/protobuf/text_format.h>

#include <algorithm>

#include "base/text.h"
#include "base/written_text.h"
#include "node/config/dual_stack.h"
#include "ops/cli/setup/setup_answers.h"
#include "proto/config.pb.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kServiceMark = "  # Added by `holdfast setup`.\n";

template <typename Config>
absl::StatusOr<Config> ParseForServices(std::string_view text, std::string_view what) {
  const WrittenText written = ReadWrittenText(text);
  Config parsed;
  if (written.problems.empty() &&
      google::protobuf::TextFormat::ParseFromString(written.text, &parsed)) {
    return parsed;
  }
  return MakeStatus(absl::StatusCode::kFailedPrecondition, "{} has a syntax error", what);
}

absl::Status ReadServiceName(std::string_view option, std::string& name) {
  if (ReadDomain(name).ok() && !name.contains('*')) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "invalid {} `{}`: expected a DNS name, such as mail.example.com", option, name);
}

bool IsLoopbackEndpoint(const std::string& text) {
  const auto address = node::SocketAddress::Parse(text);
  return address && address->IsLoopback();
}

// A node that is bound to one address may share its machine with other servers.
std::vector<std::string> ServiceHosts(const config::NodeConfig& node,
                                      const ServiceEnvironment& environment) {
  std::string ipv4;
  std::string ipv6;
  for (const config::Listener& listener : node.listeners()) {
    const auto address = node::ParseListenAddress(listener.address());
    if (!address || address->IsLoopback()) continue;
    for (const node::SocketAddress& one : node::ExpandDualStack(*address)) {
      const bool is_ipv4 = !one.ip.contains(':');
      if (is_ipv4 && ipv4.empty()) ipv4 = one.ip;
      if (!is_ipv4 && ipv6.empty()) ipv6 = format("[{}]", one.ip);
    }
  }
  if (ipv4.empty() && ipv6.empty()) ipv4 = "0.0.0.0";
  if (environment.ipv6 && ipv4 == "0.0.0.0" && ipv6.empty()) ipv6 = "[::]";
  if (environment.dual_stack && ipv4 == "0.0.0.0" && ipv6 == "[::]") return {node::kDualStackIp};
  std::vector<std::string> hosts = {ipv4, ipv6};
  std::erase(hosts, "");
  return hosts;
}

absl::StatusOr<std::string> ServiceTlsLine(const config::NodeConfig& node,
                                           const ServiceOptions& options, bool has_stored) {
  if (node.has_tls()) {
    if (!options.provide_certificates() || !node.tls().has_stored() || node.tls().stored()) {
      return "";
    }
    return absl::FailedPreconditionError(
        "the node would not use the certificate; remove `stored: false` from `tls`");
  }
  const bool api = options.api && !node.has_api() && !IsLoopbackEndpoint(options.api_address);
  const bool console =
      options.console && !node.has_console() && !IsLoopbackEndpoint(options.console_address);
  if (!options.provide_certificates() && !options.submission && !api && !console) return "";
  if (options.provide_certificates() || has_stored) return "tls { stored: true }\n";
  const char* const web = api ? "--api" : "--console";
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "{} needs a TLS certificate; add --acme --accept-terms, or --tls-file",
                    options.submission ? "--submission" : web);
}

absl::StatusOr<std::string> SubmissionLines(const config::NodeConfig& node,
                                            const std::vector<std::string>& hosts) {
  // The default listener, which any other would replace.
  std::string lines = node.listeners().empty() ? "listeners { address: \"127.0.0.1:2525\" }\n" : "";
  for (const std::string_view port : {":587", ":465"}) {
    const auto present =
        std::find_if(node.listeners().begin(), node.listeners().end(),
                     [port](const config::Listener& one) { return one.address().ends_with(port); });
    if (present != node.listeners().end()) {
      const auto& roles = present->roles();
      if (roles.empty() || std::count(roles.begin(), roles.end(), config::SUBMISSION) > 0) continue;
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "--submission: add `roles: SUBMISSION` to the listener {}",
                        present->address());
    }
    for (const std::string& host : hosts) {
      lines += format(
          "listeners {{\n"
          "  address: \"{}{}\" roles: SUBMISSION{}\n"
          "  disabled_auth_mechanisms: \"SCRAM-SHA-256-PLUS\"  # mutt selects it, and then fails.\n"
          "}}\n",
          host, port, port == ":465" ? " tls: IMPLICIT" : "");
    }
  }
  return lines;
}

absl::Status KeepsServiceAddress(std::string_view service, const std::string& present,
                                 const std::string& wanted) {
  if (present.empty() || wanted.empty() || present == wanted) return absl::OkStatus();
  return MakeStatus(
      absl::StatusCode::kFailedPrecondition,
      "--{}-address: this node already has the address {}; change it with `holdfast apply`",
      service, present);
}

absl::StatusOr<std::string> WebServiceLines(const config::NodeConfig& node,
                                            const ServiceOptions& options,
                                            const std::vector<std::string>& hosts) {
  const std::string challenges = node.acme_addresses().empty() ? "" : node.acme_addresses(0);
  HOLDFAST_RETURN_IF_ERROR(KeepsServiceAddress("acme", challenges, options.acme_address));
  HOLDFAST_RETURN_IF_ERROR(KeepsServiceAddress("api", node.api().address(), options.api_address));
  HOLDFAST_RETURN_IF_ERROR(
      KeepsServiceAddress("console", node.console().address(), options.console_address));
  const auto quoted = [](const std::string& given, const std::string& usual) {
    return format("\"{}\"", absl::CEscape(given.empty() ? usual : given));
  };
  std::string lines;
  if (options.acme && challenges.empty()) {
    for (const std::string& host : hosts) {
      lines += format("acme_addresses: {}\n", quoted(options.acme_address, host + ":80"));
      if (!options.acme_address.empty()) break;
    }
  }
  const std::string web = hosts[0] == "0.0.0.0" && hosts.back() == "[::]" ? "*" : hosts[0];
  if (options.api && !node.has_api()) {
    lines += format("api {{ address: {} }}\n", quoted(options.api_address, web + ":443"));
  }
  if (options.console && !node.has_console()) {
    lines += format("console {{ address: {} }}\n", quoted(options.console_address, web + ":7443"));
  }
  return lines;
}

std::string MarkedStreamLine(const config::Stream& stream) {
  return format("streams {{ {} }}{}", stream.ShortDebugString(), kServiceMark);
}

absl::Status SetBulkStream(const config::Policy& policy, const ServiceOptions& options,
                           std::string& text) {
  const auto present = std::find_if(policy.streams().begin(), policy.streams().end(),
                                    [](const config::Stream& one) { return one.name() == "bulk"; });
  const bool is_new = present == policy.streams().end();
  config::Stream stream = is_new ? config::Stream() : *present;
  const std::string before = MarkedStreamLine(stream);
  stream.set_name("bulk");
  if (!options.return_domain.empty()) stream.set_return_domain(options.return_domain);
  if (!options.unsubscribe_url.empty()) stream.set_unsubscribe_url(options.unsubscribe_url);
  const std::string after = MarkedStreamLine(stream);
  if (is_new) {
    text += after;
  } else if (const size_t at = text.find('\n' + before); at != std::string::npos) {
    text.replace(at + 1, before.size(), after);
  } else if (before != after) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the policy's stream `bulk` was written by hand. Run `holdfast policy edit`, "
                      "and change it to: streams {{ {} }}",
                      stream.ShortDebugString());
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ReadServiceOptions(ServiceOptions& options) {
  for (std::string& name : options.shared_names) {
    HOLDFAST_RETURN_IF_ERROR(ReadServiceName("--shared-name", name));
  }
  for (std::string& domain : options.dkim_domains) {
    HOLDFAST_RETURN_IF_ERROR(ReadServiceName("--dkim", domain));
  }
  if (!options.return_domain.empty()) {
    HOLDFAST_RETURN_IF_ERROR(ReadServiceName("--return-domain", options.return_domain));
  }
  options.acme |= !options.shared_names.empty() || !options.acme_directory.empty() ||
                  !options.acme_authority_file.empty() || !options.acme_address.empty();
  options.api |= !options.api_address.empty() || !options.unsubscribe_url.empty();
  options.console |= !options.console_address.empty();
  if (options.accept_terms && !options.acme) {
    return absl::InvalidArgumentError("--accept-terms needs --acme");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ServiceLines(std::string_view node_file, const ServiceOptions& options,
                                         const ServiceEnvironment& environment) {
  if (!options.concern_node_file()) return "";
  HOLDFAST_ASSIGN_OR_RETURN(const config::NodeConfig node,
                            ParseForServices<config::NodeConfig>(node_file, "the node file"));
  if (node.store_only()) {
    return absl::FailedPreconditionError(
        "this node is store-only; run the command on the nodes that accept mail");
  }
  const std::vector<std::string> hosts = ServiceHosts(node, environment);
  HOLDFAST_ASSIGN_OR_RETURN(std::string lines,
                            ServiceTlsLine(node, options, environment.stored_certificates));
  if (options.submission) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string listeners, SubmissionLines(node, hosts));
    lines += listeners;
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::string web, WebServiceLines(node, options, hosts));
  lines += web;
  return lines.empty() ? "" : std::string(kServiceHeading) + lines;
}

absl::StatusOr<std::string> PolicyWithServices(std::string_view policy,
                                               const ServiceOptions& options) {
  HOLDFAST_ASSIGN_OR_RETURN(const config::Policy parsed,
                            ParseForServices<config::Policy>(policy, "the policy"));
  const std::string complete = format("{}{}", policy, policy.ends_with('\n') ? "" : "\n");
  std::string text = complete;
  if (!options.return_domain.empty() || !options.unsubscribe_url.empty()) {
    HOLDFAST_RETURN_IF_ERROR(SetBulkStream(parsed, options, text));
  }
  return text == complete ? std::string(policy) : text;
}

PolicyParts SplitPolicy(std::string_view policy) {
  PolicyParts parts;
  while (!policy.empty()) {
    const std::string_view line = policy.substr(0, std::min(policy.find('\n'), policy.size()) + 1);
    (line.ends_with(kServiceMark) ? parts.marked : parts.rest) += line;
    policy.remove_prefix(line.size());
  }
  return parts;
}

}  // namespace holdfast::cli
