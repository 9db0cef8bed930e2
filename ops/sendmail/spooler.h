// ops/sendmail/spooler.h
// Spooler accepts mail from sendmail for any local user and submits it to a node. Mail that no node
// accepts yet is spooled on disk and retried for five days.
//
// It runs as a dedicated user that alone can access the spool directory. sendmail therefore needs
// no privileges and no set-group-id bit, which containers and hardened services disable. The kernel
// identifies the caller.
//
// It may be killed at any moment. A message acknowledged with exit code 0 is at a node or on disk,
// and the node recognizes a resubmission after a crash by its content.
// Threads: one that accepts, one for each caller, and one that retries spooled mail.
// Limits:  SpoolerOptions and OutboxLimits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "base/mutex.h"
#include "ops/sendmail/hand_over.h"
#include "ops/sendmail/outbox.h"
#include "ops/sendmail/spool_protocol.h"
#include "ops/sendmail/submit_target.h"

namespace holdfast::sendmail {

struct SpoolerOptions {
  std::string domain;  // The domain of this machine's addresses.
  // Timeouts of the first attempt, during which the caller waits, and of retries.
  HandOverTimes first_attempt{.connect_seconds = 3, .answer_seconds = 10};
  HandOverTimes later{.connect_seconds = 10, .answer_seconds = 60};
  int retry_seconds_min = 1;
  int retry_seconds_max = 30;
  int64_t expiry_seconds = 5 * 24 * 3600;
  // Concurrent callers; others wait. One user cannot take all slots.
  size_t callers_max = 256;
  size_t callers_per_user_max = 16;
  size_t waiting_callers_per_user_max = 500;
  // Exit after this idle time, since systemd restarts it on demand. 0 means never.
  int idle_seconds = 0;
  // Exit when no node has been reachable for this long, to be restarted with current settings.
  int renew_seconds = 0;
};

struct FailedRecipient {
  std::string recipient;
  std::string reason;
};

class Spooler {
 public:
  enum class End { kStopped, kIdle, kRenew };

  Spooler(Outbox& outbox, SubmitTarget target, SpoolerOptions options);

  // Serves until `stop` becomes readable. Threads may still be running afterwards, so the process
  // must exit.
  End Serve(int listener, int stop);

 private:
  struct User {
    size_t served = 0;
    std::deque<int> waiting;  // Sockets.
  };
  struct Request {
    uint32_t uid = 0;
    std::string key;
    int64_t moment = 0;
    std::string sender;
    std::vector<std::string> recipients;
    std::vector<std::string> invalid_recipients;
    EnvelopeOptions options;
    bool mail_back = false;
  };
  struct Reply {
    int code = 0;
    std::string text;
  };

  bool HasRoom();
  void Admit(int socket);
  void ServeUser(uint32_t uid, int socket);
  void Attend(uint32_t uid, int socket);
  // False: the field is unknown, or one too many. `last_recipient` is kept between calls.
  static bool TakeField(Tag tag, const std::string& value, std::string& last_recipient,
                        Request& request);
  static void Answer(SpoolConnection& connection, const Reply& reply);
  void HandIn(SpoolConnection& connection, const Request& request, uint64_t text_bytes);
  absl::Status CopyText(SpoolConnection& connection, Draft& draft, uint64_t bytes);
  static WaitingMail EnvelopeOf(const Request& request);
  void ReturnInvalid(const Request& request, const Draft& draft);
  Reply Settle(const Request& request, Draft& draft, const HandedOver& result);
  Reply Keep(const Request& request, Draft& draft, std::vector<std::string> recipients,
             const std::string& why);
  Reply List(uint32_t uid);

  void OfferWaiting();
  // Returns whether the spool is now empty.
  bool OfferAll();
  // Whether a node was reached.
  bool OfferOne(const std::string& key);
  void SettleWaiting(const std::string& key, WaitingMail mail, int text, const HandedOver& result);
  // Sends the sender a bounce for these recipients, unless NOTIFY forbids it.
  void Return(const std::string& key, const WaitingMail& mail, int text,
              std::vector<FailedRecipient> failed);
  bool IsAway();
  void NoteNode(bool reached);
  void WakeOffering();

  Outbox& outbox_;
  const SubmitTarget target_;
  const SpoolerOptions options_;
  const int room_;  // An eventfd that signals a free caller slot.
  Mutex mutex_;
  CondVar changed_;
  std::map<uint32_t, User> users_ ABSL_GUARDED_BY(mutex_);
  size_t served_ ABSL_GUARDED_BY(mutex_) = 0;
  bool away_ ABSL_GUARDED_BY(mutex_) = false;  // No node could be reached the last time.
  int64_t away_since_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t busy_at_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace holdfast::sendmail
