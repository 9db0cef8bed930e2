// node/replication/control/features.h
// The feature level that introduced each feature. An entry of a released level never changes.
// A queue group has its own state version (queue/state), which follows the cluster's level.
#pragma once

#include <cstdint>

namespace holdfast::node {

enum class Feature : uint32_t {
  kAuditNotes = 2,    // Audit entries of their own, with an actor's full name and bounded texts.
  kHistoryParts = 2,  // Nodes fetch missing history from each other.
  kNodeFactsInHeartbeats = 2,  // Outbound identity, key IDs and a replaced program.
  kOddVoters = 2,
  kPauses = 2,
  kRecords = 2,        // Secrets, users and keys.
  kRichEnvelopes = 2,  // Fields of Enqueue that 0.1.0 does not know.
  kSharedStsPolicies = 2,

  kFeedback = 3,  // Asynchronous bounces, complaints and webhooks.
  kKeptCopies = 3,
  kMailings = 3,
  kPortPauses = 3,  // Older builds ignore the pause of a next hop with a port.
  kRestartLock = 3,
  kStreams = 3,
  kTables = 3,

  kAnnouncements = 4,
  kApiStream = 4,
  kCampaignParts = 4,
  kDeadLetters = 4,
  kEarlyElections = 4,
  kFigureCopies = 4,  // A node copies traffic statistics from another.
  kHandlebars = 4,
  kKeyReports = 4,  // A node's status heartbeat lists all its secrets keys.
  kMailImport = 4,
  kOptOuts = 4,  // Opt-outs cover all bulk streams, and mass failures are detected.
  kOwnIds = 4,
  kPrimaryFaults = 4,   // Faults, refutations and offers of primaries.
  kProviderFields = 4,  // Below it, the header fields of other providers are ordinary ones.
  kSenderInLink = 4,    // Token::sender.
  kStoredCertificates = 4,
  kTestedPauses = 4,  // PauseTest, and the last three members of PausedMail.
  kWebhookOptions = 4,

  kAcmePreviousDirectory = 5,
  kAuditObjects = 5,
  kDoubtfulRefusals = 5,
  kHostMassFailures = 5,  // Mass failures across domains and senders, and avoided hosts.
  kSetAsideEvents = 5,
  kRebuilds = 5,
  kReportSenders = 5,
  kRules = 5,
  kSecondPrimaries = 5,
  kPauseEvidence = 5,  // The last three members of PauseTest.
  kStoredRules = 5,    // A recipient's row names the rule that deferred it.
  kPathEvidence = 5,   // A refusal is final only with evidence that its path works.

  kAdaptiveLimits = 6,   // Extra attempts, Beat.receiver_usage, and default ceilings per address.
  kProviderBinding = 6,  // Recipient.providers.
  kStoredTemplates = 6,
  kTracking = 6,  // Opens and clicks.
  kWebhookFailover = 6,

  kDirectories = 7,
  kForwarding = 7,      // And hosted domains without a primary.
  kIgnoredOptions = 7,  // Envelope.ignored_options.
  kImportedPasswords = 7,
  kLinkRevocation = 7,
  kProviderEngines = 7,  // Renderer version 4.
  kReadinessRecord = 7,
  kRelayDomainEtrn = 7,
  kStoreOnlyControlLeader = 7,  // Of that node's build. The cluster's level does not matter.

  kSealedWebhookUrls = 8,
  kLinkedMessages = 8,  // Envelope.has_unsubscribe_link, and Feedback.from_domain.
  kKeptSenders = 8,     // Envelope.keeps_sender.
  kUrlSafeSrs = 8,      // SRS hashes are written in base64url.
};

constexpr uint32_t LevelOf(Feature feature) { return static_cast<uint32_t>(feature); }

}  // namespace holdfast::node
