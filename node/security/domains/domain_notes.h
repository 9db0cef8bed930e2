// node/security/domains/domain_notes.h
// Merges the results of a domain check into the stored state (proto/record.proto: DomainCheck).
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "node/security/domains/domain_check.h"
#include "proto/record.pb.h"

namespace holdfast::node {

struct DomainReport {
  std::string domain;
  std::vector<Finding> findings;
};

struct DomainCheckUpdate {
  record::DomainCheck now;
  // Domains that have started to fail, and domains that have recovered.
  std::vector<record::DomainProblem> broken;
  std::vector<std::string> recovered;
};

// If `all` is set, `reports` covers all sending domains and any others are dropped. A domain keeps
// its previous state if a DNS lookup failed.
DomainCheckUpdate NextDomainCheck(const record::DomainCheck& before,
                                  const std::vector<DomainReport>& reports, bool all,
                                  absl::Time now);

}  // namespace holdfast::node
