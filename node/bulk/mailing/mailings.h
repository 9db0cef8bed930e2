// node/bulk/mailing/mailings.h
// Mailings is what users do with mailings, for gRPC and HTTP alike: it checks templates, recipients
// and the owner's rights, stores them in the queue groups, changes a mailing's state, and adds up
// the groups' counters. The messages are described in proto/mailing.proto.
//
// Every change can be repeated after an error, on any node, and then takes effect once. For
// Create() this requires an idempotency key.
//
// Threads:  thread-safe. Calls block until the caller's deadline at most.
// Lifetime: everything in Parts outlives it.
// Errors:   kInvalidArgument    the request is wrong; invalid recipients are in the response
//           kPermissionDenied   the owner may not use the sender or the stream, or is suspended;
//                               or a milter or policy server refuses the mailing
//           kNotFound           no such mailing, or it belongs to another user
//           kAlreadyExists      the idempotency key was used for another request
//           kFailedPrecondition the mailing's state, or a stored batch, does not allow it
//           kOutOfRange         a limit of the user or the stream is used up; try later
//           kUnavailable, kDeadlineExceeded: repeat the request
// Limits:   the constants below.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "proto/mailing.pb.h"

namespace holdfast::node {

inline constexpr int kMailingRequestRecipientsMax = 10'000;

struct MailingCaller {
  // The authenticated user, who sees only their own mailings. nullopt: the operator, who sees all
  // and may create one for the `user` of the request. A user cannot resume the operator's pause.
  std::optional<std::string> user;
  std::string actor;   // The operator's name, for the mailing's state.
  std::string client;  // The client's IP address, for the history; may be empty.
  absl::Time deadline;
  // For Create(), if the content came from a stored template: 16 bytes that identify the request
  // itself. A repeat then gets the first answer, even if the template has changed.
  std::string request_digest = {};
  // For Create(): see ProviderMail::IsPersonalMailing(). In a transactional stream, opt-outs from
  // bulk mail do not stop it.
  bool is_personal = false;
};

struct MailingParts;  // In mailing_parts.h.
class MailingStore;
class MailingWarnings;

class Mailings {
 public:
  explicit Mailings(const MailingParts& parts);
  ~Mailings();

  absl::Status Create(const MailingCaller& caller, const admin::CreateMailingRequest& request,
                      admin::MailingResponse* response);
  absl::Status AddBatch(const MailingCaller& caller, const admin::AddMailingBatchRequest& request,
                        admin::MailingResponse* response);
  absl::Status Start(const MailingCaller& caller, const admin::StartMailingRequest& request,
                     admin::MailingResponse* response);
  // When it returns, the change holds in all groups but the response's late ones, whose leaders
  // apply it as soon as they can. Pausing or resuming a campaign's part acts on the campaign.
  absl::Status Change(const MailingCaller& caller, const admin::ChangeMailingRequest& request,
                      admin::MailingResponse* response);

  absl::Status Get(const MailingCaller& caller, const admin::GetMailingRequest& request,
                   admin::MailingResponse* response) const;
  absl::Status List(const MailingCaller& caller, const admin::ListMailingsRequest& request,
                    admin::ListMailingsResponse* response) const;
  absl::Status Failures(const MailingCaller& caller,
                        const admin::ListMailingFailuresRequest& request,
                        admin::ListMailingFailuresResponse* response) const;
  // The mailings for the dashboard, from this node's rows. Does not wait for other nodes.
  void Recent(google::protobuf::RepeatedPtrField<admin::Mailing>* mailings) const;

  // The id of the mailing that Create() makes for this owner and idempotency key.
  std::string IdOf(std::string_view owner, std::string_view idempotency_key) const;

  // Makes waiting calls return. Call it after DomainWatch::Stop().
  void Stop();

 private:
  const std::unique_ptr<const MailingParts> parts_;
  const std::unique_ptr<MailingStore> store_;
  const std::unique_ptr<MailingWarnings> warnings_;
};

}  // namespace holdfast::node
