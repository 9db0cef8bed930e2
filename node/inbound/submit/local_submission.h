// node/inbound/submit/local_submission.h
// LocalSubmission submits a message of the HTTP API. It plays the client of an smtp::SessionCore in
// memory, so that admission, the From check, milters, trace fields, logs and metrics are those of
// SMTP, and cannot differ from them.
//
// With an idempotency key it first looks for an earlier request, which is answered without any
// check or count. It looks again if the commit is refused as known, or its outcome is unknown.
//
// Threads:  owned by the io context on which Run() is spawned.
// Lifetime: everything in Parts outlives it, and it outlives the coroutine of Run().
// Limits:   a lookup waits for `leader_wait`. Checks and SubmitPath bound their own waits.
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "node/inbound/api/idempotency.h"
#include "node/inbound/api/message_submitter.h"
#include "node/inbound/submit/submit_path.h"
#include "smtp/server/session_check.h"
#include "smtp/server/session_core.h"

namespace holdfast::node {

class LocalSubmission final : private smtp::SessionObserver {
 public:
  struct Parts {
    SubmitPath& path;
    smtp::AdmissionPolicy& admission;
    smtp::SessionObserver& observer;
    smtp::SessionCheckSource* checks;  // May be null.
    const IdempotencyKeys& keys;
    const Clock& clock;
    absl::Duration leader_wait;
  };

  // `client.auth_user` is authenticated.
  LocalSubmission(const Parts& parts, const smtp::SessionOptions& options,
                  const smtp::ClientFacts& client, ApiMessage message);

  // Call once.
  boost::asio::awaitable<SubmitResult> Run();
  // Ends a wait for a check or milter, so that Run() returns soon.
  void Cancel();

 private:
  void OnRejected(const smtp::ClientFacts& client, const smtp::Rejection& rejection,
                  const smtp::Reply& reply) override;
  void OnAccepted(const smtp::Envelope& envelope, const smtp::FinalFacts& facts,
                  const std::string& queue_id) override;

  // The commands up to BDAT. Sets the problem if the message cannot be expressed in them.
  std::string Commands();
  // Runs the core until it has used `bytes`, or the result is known.
  boost::asio::awaitable<void> Feed(std::string_view bytes);
  void Begin();
  boost::asio::awaitable<void> Write();
  boost::asio::awaitable<void> Commit();
  // Notes the errors that an SMTP reply does not distinguish.
  void NoteFailure(const absl::Status& status);
  // nullopt: the key is not known.
  boost::asio::awaitable<std::optional<SubmitResult>> FindFirstResult();

  const Parts parts_;
  ApiMessage message_;
  smtp::SessionCore core_;
  std::unique_ptr<smtp::SessionCheck> check_;  // It outlives `submission_`.
  std::unique_ptr<smtp::Submission> submission_;
  SubmitResult result_;
  bool ended_ = false;
  bool may_be_queued_ = false;  // By this request or by an earlier one, despite the problem.
};

}  // namespace holdfast::node
