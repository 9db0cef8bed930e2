// ops/cli/setup/member_options.h
// `holdfast setup --trust`, `--next-hop` and `--listen` as changes to what is in effect, for a node
// that cannot generate its files again from earlier options.
// Threads: pure.
// Errors:  kInvalidArgument names the option. kFailedPrecondition: it would overwrite an edit.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "ops/cli/setup/setup_answers.h"

namespace holdfast::cli {

// Ends the lines of a policy that PolicyWithAnswers() has written.
inline constexpr std::string_view kAnswerMark = "  # Set by `holdfast setup`.\n";

// The relay_domains that `setup` has written into `policy`.
std::vector<std::string> SetupRelayDomains(const std::string& policy);
// Whether `policy` has those, or the domain profile that `setup` writes for a backup MX.
bool IsBackupMxPolicy(const std::string& policy);

// Replaces the trusted networks, except loopback, and the default route, if `given` has them. With
// `given.domains`, the next hop is instead for those of them that are relay_domains. Only lines
// that `setup` has written are removed. Returns `policy` itself if it has these settings.
absl::StatusOr<std::string> PolicyWithAnswers(const std::string& policy, SetupAnswers given);

// Moves the first MX listener to `given.listen`. Without that, trusted networks and a return domain
// open a port 25 that is only on loopback. A listener with the role TRUSTED is never moved.
absl::StatusOr<std::string> NodeFileWithAnswers(const std::string& node_file,
                                                const SetupAnswers& given);

}  // namespace holdfast::cli
