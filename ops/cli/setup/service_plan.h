// ops/cli/setup/service_plan.h
// The optional services of `holdfast setup`, and the lines that they add to a node file and to the
// policy. Only what is missing is added, so the texts may have any origin, a run can be repeated,
// and earlier options need not be remembered.
// Threads: pure.
// Errors:  kInvalidArgument names the option. kFailedPrecondition: the text contradicts an option.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast::cli {

struct ServiceOptions {
  bool acme = false;
  bool accept_terms = false;
  std::string acme_directory;
  std::string acme_authority_file;
  std::vector<std::string> shared_names;
  std::vector<std::string> tls_files;
  bool submission = false;
  bool api = false;
  bool console = false;
  // Empty: the usual port, on the address of the public SMTP listener or else on all addresses.
  std::string acme_address;
  std::string api_address;
  std::string console_address;
  std::vector<std::string> dkim_domains;
  // Of the stream "bulk".
  std::string return_domain;
  std::string unsubscribe_url;
  bool remote_admin = false;

  bool operator==(const ServiceOptions&) const = default;
  bool empty() const { return *this == ServiceOptions(); }
  bool provide_certificates() const { return acme || !tls_files.empty(); }
  bool concern_node_file() const {
    return provide_certificates() || submission || api || console || !return_domain.empty();
  }
};

// Validates and normalizes the names, and turns on the services that other options imply.
absl::Status ReadServiceOptions(ServiceOptions& options);

struct ServiceEnvironment {
  bool ipv6 = false;
  bool stored_certificates = false;  // The cluster has some, or orders them.
  bool dual_stack = false;           // A listener may have the address "*:PORT".
};

inline constexpr std::string_view kServiceHeading = "\n# Added by `holdfast setup`.\n";

// That heading and the lines to append to `node_file`; empty if it has all that `options` need.
absl::StatusOr<std::string> ServiceLines(std::string_view node_file, const ServiceOptions& options,
                                         const ServiceEnvironment& environment);

// `policy` with the bulk stream of `options`.
// That is one line, marked by a comment; only such lines are ever changed.
absl::StatusOr<std::string> PolicyWithServices(std::string_view policy,
                                               const ServiceOptions& options);

struct PolicyParts {
  std::string marked;  // The lines of PolicyWithServices().
  std::string rest;
};
PolicyParts SplitPolicy(std::string_view policy);

}  // namespace holdfast::cli
