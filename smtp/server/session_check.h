// smtp/server/session_check.h
// SessionCheck makes the decisions of one SMTP session that may wait for I/O. The session reads no
// further command while it waits, so pipelined commands are answered in order.
//
//   bool Wants(const CheckQuestion& q) override { return q.stage == CheckStage::kRcpt; }
//   asio::awaitable<void> Check(CheckQuestion& q) override {
//     const bool known = co_await Find(q.rcpt.recipient);
//     if (!known) q.reply = Reply(550, {5, 1, 1}, "No such user here");
//   }
//
// Threads:  called on the session's io context, where a coroutine must also resume. At most one
//           Check() runs at a time.
// Lifetime: owned by the session, and destroyed when the connection has ended: never while Check()
//           is suspended, and after the submissions that it returned.
// Limits:   a check bounds its own waits. If it takes longer than SessionLimits::check_timeout, the
//           client gets 421 and Cancel() is called.
#pragma once

#include <memory>

#include "smtp/server/check_question.h"
#include "smtp/server/envelope.h"
#include "smtp/server/message_sink.h"
#include "smtp/stream/asio.h"

namespace holdfast::smtp {

class SessionCheck : public CheckSelector {
 public:
  // Writes its answer into `question`, which outlives the coroutine. Called only after Wants().
  virtual asio::awaitable<void> Check(CheckQuestion& question) = 0;

  // The content, and the decision at the end of data. Called for each message, after kData, with
  // the submission that the sink has begun. The session writes to and commits what is returned, so
  // a filter can hold the content back from `next`, change it, or refuse it (Submission::refusal).
  virtual std::unique_ptr<Submission> Intercept(std::shared_ptr<const Envelope> envelope,
                                                std::unique_ptr<Submission> next) {
    (void)envelope;
    return next;
  }

  // The session is ending and needs no answer: a suspended Check(), Write() or Commit() should
  // return soon, because the node's shutdown waits for it.
  virtual void Cancel() {}
};

// Threads:  thread-safe. Lifetime: outlives every session.
class SessionCheckSource {
 public:
  virtual ~SessionCheckSource() = default;

  // Called on the connection's io context (`executor`), before the greeting. Must not block. Null:
  // this session needs no check now. A chain of checks then calls it again at each MAIL.
  virtual std::unique_ptr<SessionCheck> Open(const ClientFacts& client, bool trusted,
                                             const asio::any_io_executor& executor) = 0;

  // Its checks want `client.reverse_name` and `name_status` to be set when they get kConnect.
  virtual bool NeedsClientName() const { return false; }
};

}  // namespace holdfast::smtp
