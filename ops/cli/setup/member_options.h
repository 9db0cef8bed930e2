// ops/cli/setup/member_options.h
// The options of `holdfast setup` as changes to the policy and the services that are in effect.
// Threads: pure.
// Errors:  kInvalidArgument names the option. kFailedPrecondition: it would overwrite an edit.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "ops/cli/setup/setup_answers.h"
#include "proto/members.pb.h"

namespace holdfast::cli {

// The relay_domains that `setup` has written into `policy`.
std::vector<std::string> SetupRelayDomains(const std::string& policy);
// Whether `policy` has those, or the domain profile that `setup` writes for a backup MX.
bool IsBackupMxPolicy(const std::string& policy);

// Replaces the postmaster, the trusted networks except loopback, and the default route, if `given`
// has them. With `given.domains`, the next hop is instead for those of them that are relay_domains.
// Only networks and routes that `setup` has written are removed. Returns `policy` itself if it has
// these settings.
absl::StatusOr<std::string> PolicyWithAnswers(const std::string& policy, SetupAnswers given);

// Moves the first MX listener to `given.listen`. Without that, trusted networks, a return domain
// and the role of a backup MX open a port 25 that is only on loopback. A listener with the role
// TRUSTED is never moved.
absl::StatusOr<std::string> NodeFileWithAnswers(const std::string& node_file,
                                                const SetupAnswers& given);

// `settings` with those services of `after` that differ from what is in effect with `node_file`,
// whose values of them are adopted. Fails if that would make a port permanently closed.
absl::StatusOr<admin::MemberSettings> WithChangedServices(admin::MemberSettings settings,
                                                          const std::string& node_file,
                                                          const std::string& after);

}  // namespace holdfast::cli
