// node/common/problem.h
// A Problem is something that needs an operator's attention. `status`, `overview`, `doctor` and the
// console render it; no code reads its text. node/admin/core/problem_kinds.cc describes each kind.
//
//   Problem{Problem::kDkimRecord, domain, "the DKIM record is missing", {"dkim check", {domain}}}
//
// Threads: values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::node {

// A command of `holdfast`.
struct Remedy {
  struct Option {
    std::string name;        // Without dashes.
    std::string value = {};  // Empty: a flag.
    bool operator==(const Option&) const = default;
  };
  std::string verb = {};  // "destination resume". Empty: there is no command.
  std::vector<std::string> operands = {};
  std::vector<Option> options = {};

  // For a POSIX shell. No operand or value can become an option or another command.
  std::string Command() const;
  bool operator==(const Remedy&) const = default;
};

struct Problem {
  enum Kind : uint8_t {
    kCrashes,
    kNoSecretsKey,
    kNoOutboundPath,
    kSessionsFull,
    kOutboundFault,
    kAddressFamilyFails,
    kResolverDenies,
    kPolicyServerDown,
    kMilterDown,
    kDirectoryLoginsFail,
    kStoreDamage,
    kStoreFileLost,
    kOldStore,
    kDuplicateNode,
    kClockJump,
    kSlowLink,
    kUnknownAddresses,
    kNoDnssec,
    kHistorySuspended,
    kLogBlocked,
    kBackupFails,
    kUnappliedPolicy,
    kPortClosed,
    kNodeCertificate,
    kPeerCertificate,
    kNextStartFails,
    kOther,
    kNodeSilent,
    kStartFails,
    kStoreUnusable,
    kRebuilding,
    kDiskFull,
    kNodeRefused,
    kNodeDrained,
    kNodeUnavailable,
    kNodeOverloaded,
    kClockOff,
    kDiskNearlyFull,
    kReplicationStalled,
    kLinkBroken,
    kHistoriesDiffer,
    kClusterSplit,
    kNoLeader,
    kNoQuorum,
    kNoMxListener,
    kDnsFails,
    kMxHostsUnreachable,
    kDestinationDelays,
    kDestinationRefuses,
    kNextHopFails,
    kMoreDestinations,
    kMailRefused,
    kPrimaryDown,
    kOperatorPause,
    kAutomaticPause,
    kDeliveriesStall,
    kHeldMail,
    kMailInDoubt,
    kDoctorFinding,
    kRouteFault,
    kAddressPaused,
    kHostAvoided,
    kFallbackInUse,
    kPausesFull,
    kLoginRefused,
    kAddressLoginRefused,
    kSecretExpires,
    kUserSuspended,
    kUserAtLimit,
    kClientAtLimit,
    kDkimRecord,
    kDomainCheck,
    kDomainNotReady,
    kDirectoryStale,
    kCertificateExpires,
    kAcmeFails,
    kEventsSetAside,
    kDomainRefusesAll,
    kDeadLetters,
    kCopiesEvicted,
    kQuarantine,
    kProviderMailHeld,
    kMailExpires,
    kMailboxFull,
    kKindCount,
  };
  Kind kind;
  std::string target;  // The name of a domain, user, node or the like; empty: no single one.
  std::string text;    // May quote another server.
  Remedy remedy = {};
  // A literal that joins text and command. Empty: the text needs no command after it.
  std::string_view joint = "; see ";
  bool defers_mail = false;  // See admin::NodeProblem.

  // One sentence, as `status` prints it.
  std::string Warning() const;
};

}  // namespace holdfast::node
