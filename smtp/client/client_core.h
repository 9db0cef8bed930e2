// smtp/client/client_core.h
// ClientCore is the sending side's half of an SMTP conversation (RFC 5321 section 3, client), from
// greeting to QUIT, over one connection and any number of transactions. It decides and never acts:
// it is given replies and says which bytes to send and what to wait for. It opens nothing, reads no
// clock, and equal replies give equal bytes, so dialogue files test all of it.
//
//   step = core.Begin();
//   for (;;) { send step.send; switch (step.next) { kReply: step = core.OnReply(...); ... } }
//
// It promises: nothing is used that this connection did not offer; every reply is checked, also in
// a pipelined group; no content is sent without an accepted recipient; every recipient gets exactly
// one outcome; and after OnContentSent() a lost connection means in doubt, before it never.
// With LMTP (RFC 2033) the final dot is answered once for each accepted recipient, and only those
// without a reply are in doubt.
// Threads: thread-compatible.
// Errors:  nonsense from the remote ends the conversation as a temporary failure. Calls in a wrong
//          order are ours, and CHECKed.
// Limits:  options.pipelined_commands_max commands wait for replies; replies are bounded by the
//          parser.
#pragma once

#include <absl/status/status.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/client/capabilities.h"
#include "smtp/client/login.h"
#include "smtp/client/refusal.h"
#include "smtp/client/transaction.h"
#include "smtp/protocol/reply.h"

namespace holdfast::smtp {

enum class TlsPolicy {
  kNone,     // Never STARTTLS.
  kMay,      // If offered; any certificate; else in clear.
  kEncrypt,  // TLS or no mail; any certificate.
  kVerify,   // TLS with a certificate that is trusted for the host's name, or no mail.
};

struct ClientCoreOptions {
  std::string ehlo_name;  // Our FQDN, or an address literal (RFC 5321 4.1.4).
  TlsPolicy tls = TlsPolicy::kMay;
  bool implicit_tls = false;  // From the first byte (RFC 8314); not with kNone.
  bool lmtp = false;          // RFC 2033: LHLO, never EHLO or HELO.
  // What earlier connections to this host broke at is left out. The session then lacks it, and says
  // so in lacks().
  bool helo_only = false;  // No EHLO.
  bool no_tls = false;     // No STARTTLS under kMay.
  // For a smarthost, bound to that host: sent only under TLS (RFC 4954 section 4). Without an
  // accepted login there is no session: it fails in Phase::kAuth, and never for good.
  std::optional<ClientCredentials> credentials;
  // Recipients beyond it wait for another transaction.
  size_t recipients_max = 50;
  // Transactions on this connection.
  size_t messages_max = 100;
  // Commands sent together. Their replies fit any socket buffer, so neither side can block the
  // other (RFC 2920 3.1).
  size_t pipelined_commands_max = 60;
};

// What the shell is to do after sending `send`.
struct ClientStep {
  enum class Next {
    kReply,      // Read one reply; wait as long as core.phase() allows.
    kHandshake,  // Do the TLS handshake, then OnTls().
    kReady,      // Connected; Start() a transaction or Quit().
    kContent,    // Send the content, then OnContentSent() (or OnNotSent()).
    kDone,       // TakeResult(). Ready again if result.reusable, else close.
    kFailed,     // The session could not be set up: failure(). Close.
    kClosed,     // After QUIT. Close.
  };
  std::string send;
  Next next = Next::kReply;
};

// Why a session could not be set up.
struct SessionFailure {
  OutcomeClass outcome = OutcomeClass::kTemporary;
  Phase phase = Phase::kConnect;
  Answer answer;
  About about = About::kHost;
  // What a new connection to the same host may leave out and then work.
  bool retry_without_tls = false;
  bool retry_with_helo = false;
  // A reply did not come in time, or connecting has failed only after seconds.
  bool timed_out = false;
};

class ClientCore {
 public:
  explicit ClientCore(const ClientCoreOptions& options);

  ClientStep Begin();  // First; waits for the greeting.
  ClientStep OnReply(const ReceivedReply& reply);
  ClientStep OnTls();  // The handshake succeeded. Offers are forgotten; EHLO again.

  // After kReady or a reusable kDone. At least one recipient (CHECK).
  ClientStep Start(Transaction transaction);
  // The same, but the transaction ends before DATA. A recipient that the remote accepts is
  // kNotAttempted in Phase::kRcpt, with the 2yz reply as its answer.
  ClientStep StartVerification(Transaction transaction);
  // All content has left, or leaves with the dot, and the fence allows that. The dot is step.send,
  // and from now on a loss means in doubt.
  ClientStep OnContentSent();
  // Writing it failed, so nobody can have all of it. Before OnLost().
  void DotNotWritten() { dot_sent_ = false; }
  // The remote answered before the content ended, which ended its taking of it.
  ClientStep OnEarlyReply(const ReceivedReply& reply);
  // Instead: the dot must not be sent. Not reusable.
  ClientStep OnNotSent(absl::Status why);
  // The connection is lost, timed out, or talked garbage; `why` is for people. kDone with a
  // transaction in progress, else kFailed.
  ClientStep OnLost(std::string_view why);

  TransactionResult TakeResult();  // After kDone. The shell adds remote and bytes_sent.
  // The remote still waits for a command, be it the last: RFC 5321 4.1.1.10 wants QUIT said before
  // the connection is closed. Not between kContent and kDone.
  bool may_quit() const { return listens_ && !in_transaction_; }
  ClientStep Quit();  // May be called if may_quit(). Replies after it do not matter.

  // A server may quote our credentials, and its words reach senders and logs. The shell passes all
  // that it receives through these before any other use.
  std::string Redacted(std::string text) const;
  ReceivedReply Redacted(ReceivedReply reply) const;

  const SessionFailure& failure() const { return failure_; }
  // What is awaited now; it says how long to wait.
  Phase phase() const;
  const Capabilities& capabilities() const { return capabilities_; }
  bool tls_active() const { return tls_active_; }
  SessionLacks lacks() const;
  bool dot_sent() const { return dot_sent_; }
  size_t messages() const { return messages_; }

 private:
  enum class Expect {
    kGreeting,
    kEhlo,
    kHelo,
    kStartTls,
    kAuth,
    kReset,
    kMail,
    kRcpt,
    kData,
    kDot
  };
  struct Pending {
    Expect expect;
    size_t recipient = 0;
  };

  // --- session (client_session.cc) ---
  ClientStep OnGreeting(const ReceivedReply& reply);
  ClientStep SayHello();
  ClientStep OnHello(const ReceivedReply& reply, bool ehlo);
  ClientStep AfterHello();
  ClientStep OnStartTls(const ReceivedReply& reply);
  // Begins with the next mechanism that both sides know.
  ClientStep LogIn();
  ClientStep OnChallenge(const ReceivedReply& reply);
  ClientStep OnAuth(const ReceivedReply& reply);
  bool RequiresTls() const;
  ClientStep FailSession(const ReceivedReply& reply);
  ClientStep FailSession(const Refusal& why, Answer answer);
  ClientStep Await(Expect expect, std::string send);

  // --- transaction (client_core.cc) ---
  ClientStep StartTransaction(Transaction transaction, bool verifying);
  // Decides recipients that this remote can't be given. What is left goes into rcpt_to_.
  void CheckAgainstOffers();
  void PrepareRecipient(size_t index);
  size_t RecipientsMax() const;
  std::string MailCommand() const;
  std::string RcptCommand(size_t index) const;
  void AppendCommand(ClientStep& step, Pending pending, std::string command) {
    step.send += command;
    pending_.push_back(pending);
  }
  ClientStep SendCommands();
  void SkipDecided();
  ClientStep OnTransactionReply(Pending pending, const ReceivedReply& reply);
  void OnMail(const ReceivedReply& reply);
  void OnRcpt(size_t index, const ReceivedReply& reply);
  ClientStep OnData(const ReceivedReply& reply);
  ClientStep OnDot(const ReceivedReply& reply);
  ClientStep OnLmtpDot(const ReceivedReply& reply);
  ClientStep Finish(bool reusable);
  bool IsRepliedByNobody() const { return messages_ > 1 && !answered_; }

  bool open(size_t index) const { return !decided_[index]; }
  void Decide(size_t index, const Refusal& why, Answer answer);
  void DecideOpen(const Refusal& why, const Answer& answer);
  // By a reply that refuses in the present phase.
  void Refuse(size_t index, const ReceivedReply& reply);
  void RefuseOpen(const ReceivedReply& reply);
  // Nothing was decided: another transaction may follow at once.
  void Postpone(size_t index, Answer answer);
  void PostponeOpen(const Answer& answer);

  const ClientCoreOptions options_;
  Phase phase_ = Phase::kGreeting;
  SessionFailure failure_;
  Capabilities capabilities_;
  bool tls_active_ = false;
  bool tls_refused_ = false;
  bool ehlo_refused_ = false;  // Not as unknown, but for some other reason.
  bool listens_ = true;
  bool authenticated_ = false;
  size_t next_mechanism_ = 0;
  std::unique_ptr<LoginDialogue> login_;
  std::optional<std::string> login_first_;  // Said when the server asks for it, in base64.
  bool login_asked_ = false;                // The server has answered what we said first.
  std::optional<Answer> login_refusal_;     // By a mechanism that may not be set up for us.
  bool ready_ = false;
  size_t messages_ = 0;  // Transactions begun.

  std::deque<Pending> pending_;  // Commands whose reply is still to come, in order.
  bool in_transaction_ = false;
  bool verifying_ = false;
  bool needs_reset_ = false;  // The last transaction may still stand open at the remote.
  Transaction transaction_;
  std::string mail_from_;             // As it goes out.
  std::vector<std::string> rcpt_to_;  // The same; empty: never sent.
  std::vector<bool> decided_;
  bool send_smtputf8_ = false;
  bool mail_sent_ = false;
  bool mail_refused_ = false;
  bool rcpt_limit_hit_ = false;  // 452 after accepted ones: no more of them in this transaction.
  bool data_sent_ = false;
  bool answered_ = false;  // Any reply in this transaction yet.
  bool dot_sent_ = false;
  size_t next_rcpt_ = 0;
  size_t accepted_ = 0;
  TransactionResult result_;
};

}  // namespace holdfast::smtp
