// node/backup_mx/readiness/readiness_causes.h
// Groups the failures of readiness checks by cause (readiness::Failures), and words each cause as
// one problem.
// Threads: pure functions.
// Limits:  kCausesMax causes and one for all others; kNamedDomainsMax names for each.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/backup_mx/readiness/readiness_findings.h"
#include "node/common/problem.h"
#include "proto/readiness.pb.h"

namespace holdfast::node {

inline constexpr int kCausesMax = 20;
inline constexpr int kNamedDomainsMax = 100;

enum class CheckOccasion {
  kAllDomains,   // `failures` began empty, and gets each domain once.
  kSomeDomains,  // `failures` began as a copy of `before`.
  kAfterChange,  // Likewise, but a domain that was not failing is not added: DNS may come later.
};

// Replaces what `failures` has about the reported domains. A cause in `before` stays where the
// check of it was inconclusive. Clears `checked_us` if only a check of all domains can tell how
// many a cause has now.
void NoteReadiness(const readiness::Failures& before, const std::vector<ReadinessReport>& reports,
                   CheckOccasion occasion, readiness::Failures* failures);

// Sorted, without duplicates.
std::vector<std::string> NamedDomains(const readiness::Failures& failures);

// One for each cause that names a domain.
std::vector<Problem> ReadinessProblems(const readiness::Failures& failures);

}  // namespace holdfast::node
