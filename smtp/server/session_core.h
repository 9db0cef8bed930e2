// smtp/server/session_core.h
// SessionCore decides what a server says and does in one SMTP conversation, from greeting to close
// (RFC 5321 as receiver, with PIPELINING, SIZE, 8BITMIME, SMTPUTF8, CHUNKING, DSN, STARTTLS, AUTH,
// ENHANCEDSTATUSCODES). It does no I/O: bytes come in through Advance(), replies pile up in
// output(), and what it returns says what the caller must do next. Equal inputs, however they were
// cut, give equal outputs.
//
//   core.Greet();
//   for (;;) Serve(core.Advance(received, &used));  // As SessionCore::Wants describes.
//
// Promises: exactly one reply to each command, in order; 250 to the end of a message only after
//           OnCommitted() brought OK; content of a message that will be refused is read to its end.
// Threads:  owned by the session's io context; unsynchronised.
// Limits:   SessionLimits. It holds one command line and one piece of a message (about
//           gather_bytes_max, or header_bytes_max if that is more), besides recipients_max
//           recipients of envelope_bytes_max.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>
#include <absl/time/time.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "smtp/mime/header_scan.h"
#include "smtp/protocol/command_parser.h"
#include "smtp/protocol/data_framing.h"
#include "smtp/protocol/reply.h"
#include "smtp/protocol/transcript.h"
#include "smtp/server/authenticator.h"
#include "smtp/server/check_question.h"
#include "smtp/server/envelope.h"
#include "smtp/server/relay_policy.h"
#include "smtp/server/session_limits.h"
#include "smtp/server/session_observer.h"

namespace holdfast::smtp {

class SessionCore {
 public:
  enum class Wants {
    kInput,     // Write output(); read more. OnTimeout() and Stop() belong here.
    kFlush,     // Write output(), then go on.
    kCheck,     // check.Check(question()), then OnChecked().
    kLogin,     // Wait for pending_login(), then OnLoginAwaited().
    kBegin,     // sink.Begin(TakeEnvelope(now)), then OnBegun().
    kWrite,     // submission.Write(TakeChunk()), then OnWritten().
    kCommit,    // submission.Commit(final_facts()), then OnCommitted().
    kAbandon,   // Destroy the submission.
    kStartTls,  // Write output(), drop what was received, handshake, then OnTls().
    kClose,     // Write output(), and close.
  };

  // `policy` and `observer` outlive it. `tls_available`: there is a certificate, so that STARTTLS
  // can be offered (if options say so too). `logins` outlives it, too; null: nobody can log in.
  SessionCore(const SessionOptions& options, ClientFacts client, AdmissionPolicy& policy,
              SessionObserver& observer, bool tls_available, Authenticator* logins = nullptr);

  // Before Greet(). `checks` outlives all later calls. Without it, kCheck is never wanted.
  void SetChecks(CheckSelector* checks) { checks_ = checks; }
  // Before Greet(). `transcript` outlives the core; null: nobody follows the dialogue.
  void SetTranscript(Transcript* transcript) { transcript_ = transcript; }

  // The greeting; once, first (behind the handshake on a port with implicit TLS).
  void Greet();

  // Uses bytes from the front of `bytes` (`used` says how many) until something is wanted. kInput
  // comes only when all were used. Not to be called between a want and its answer.
  Wants Advance(std::string_view bytes, size_t* used);

  // --- answers to what was wanted ---

  // The caller writes the answer into it.
  CheckQuestion& question() { return *question_; }
  void OnChecked();
  // No answer came in time: 421, then kClose. question() stays valid; no check is called again.
  void OnCheckTimeout();
  const PendingLogin& pending_login() const { return pending_login_; }
  void OnLoginAwaited();
  std::shared_ptr<const Envelope> TakeEnvelope(absl::Time now);
  void OnBegun(const absl::StatusOr<std::string>& queue_id);
  // How many bytes of our own stand before the client's content; known after OnBegun().
  size_t trace_header_bytes() const { return final_.trace_header_bytes; }
  std::shared_ptr<const std::string> TakeChunk();
  // `refusal`, here and below: what the client gets for a failure, instead of the table's reply.
  void OnWritten(const absl::Status& status, const std::optional<Reply>& refusal = std::nullopt);
  const FinalFacts& final_facts() const { return final_; }
  // What filters said of the content, for the observer. Before OnCommitted().
  void SetVerdict(std::string verdict) { final_.verdict = std::move(verdict); }
  void OnCommitted(const absl::StatusOr<std::string>& queue_id,
                   const std::optional<Reply>& refusal = std::nullopt);
  void OnTls(const SessionTls& tls, ChannelBindings bindings = {});

  // --- events from outside, while kInput is wanted ---

  // The client was silent for too long, or the session is too old: 421, then kClose.
  void OnTimeout();
  // The server waits no longer for the transaction: 421, then kClose.
  void OnShutdown();
  // Stop as soon as no transaction is open: 421 then, or to the next command. At any time.
  void Stop() { stopping_ = true; }
  // Stop() would end it at once: no transaction is open.
  bool between_transactions() const;

  // --- output ---

  const std::string& output() const { return output_; }
  std::string TakeOutput() { return std::exchange(output_, std::string()); }

  // Content is expected, so that data_block_timeout counts rather than command_timeout.
  bool receiving_content() const;
  const ClientFacts& client() const { return client_; }
  // At the end of the session: where the client gave up, and why it may have. Empty if the observer
  // has been told of accepted or refused mail or of a failed login, or if it was only a check.
  std::string UnreportedFailure() const;

 private:
  enum class Phase {
    kCommand,    // Lines.
    kChecking,   // Waiting for OnChecked().
    kLoggingIn,  // Waiting for OnLoginAwaited().
    kBeginning,  // Waiting for OnBegun().
    kData,       // Content behind 354.
    kChunk,      // Payload of BDAT.
    kHandshake,  // Waiting for OnTls().
    kClosed,
  };

  // MAIL was accepted and the message isn't answered yet.
  struct Transaction {
    MailCommand mail;
    MailDecision decision;
    std::vector<EnvelopeRecipient> recipients;
    std::vector<EnvelopeRecipient> duplicates;
    RuleEffects rules;
    std::set<std::string> forwarding_aliases;
    std::set<std::string> known;  // Local part and destination of each, to merge repeats.
    size_t envelope_bytes = 0;    // Of both lists; see envelope_bytes_max.
    bool chunking = false;        // A BDAT was accepted.
    std::string sender_spf;
    std::string prepended_fields;
    std::string hold_reason;
  };

  // session_core.cc: lines, and commands that belong to no transaction.
  void OnLine();
  void Dispatch(const CommandLine& command);
  void OnHello(const CommandLine& command);
  void AcceptHello(std::string name, bool esmtp);
  void SayGreeting();
  Reply EhloReply() const;
  void OnStartTls(std::string_view arguments);
  void OnVrfy(std::string_view arguments);
  void TranscribeLine() const;
  void Note(std::string_view note) const;
  void Say(const Reply& reply);
  // A refusal that counts towards errors_max.
  // Its reason is kSyntax, unless the reply has one.
  void Fail(const Reply& reply);
  // A refusal that doesn't. `to` is the recipient, for RCPT.
  void Refuse(const Reply& reply, std::string to = {});
  // Tells the observer of a refusal.
  void Report(const Reply& reply, std::string to);
  // The last reply.
  void Close(const Reply& reply);
  void CloseWith421(EnhancedCode enhanced, RefusalReason reason, std::string_view text);
  // Ends the transaction, and with it the submission of an unfinished one.
  void Forget();

  // session_checks.cc: decisions that may wait, and ETRN.
  CheckQuestion& NewQuestion(CheckStage stage);
  // Waits for the answer to question(), or goes on at once if no check wants it.
  void Ask();
  void OnConnectChecked(const CheckQuestion& question);
  void OnRcptChecked(const CheckQuestion& question);
  // Refuses, and ends the session if the code is 421.
  void RefuseByCheck(const Reply& reply);
  void OnEtrn(std::string_view arguments);

  // session_login.cc: AUTH.
  void OnAuth(std::string_view arguments);
  bool MayAuthenticate() const { return client_.tls.active || options_.allows_plaintext_auth; }
  std::optional<Reply> AuthRefusal() const;
  void OnAuthLine();
  void OnStep(const LoginStep& step);
  // What refuses a client for want of a login, in words that help it to one.
  Reply WithLoginAdvice(const Reply& refusal) const;
  // What this port has for logins, inside TLS; empty: nobody can log in here.
  std::vector<std::string> Mechanisms() const;

  // session_transaction.cc: MAIL and RCPT.
  void OnMail(std::string_view arguments);
  void OnRcpt(std::string_view arguments);
  bool ReadMail(std::string_view arguments, MailCommand& mail);
  bool ReadRcpt(std::string_view arguments, RcptCommand& rcpt);
  // What this client may write, UTF-8 aside.
  PathRules RulesOfPaths() const;
  void FailParameters(const ParameterResult& result);
  void RefuseRecipient(const Reply& reply, const Path& recipient);
  void RefuseTooMany(const Path& recipient);
  // Adds `targets` for the recipient and says 250, unless the envelope would grow too large.
  // As `rcpt_decision_` says, unless a check has expanded it to `aliases`.
  void AcceptRecipient(const RcptCommand& rcpt, const CheckQuestion* checked);
  void NoteRules(const Path& recipient);
  std::string ProtocolName() const;

  // session_content.cc: DATA, BDAT and what becomes of the content.
  void OnData(std::string_view arguments);
  void OnBdat(std::string_view arguments);
  std::optional<Reply> BdatRefusal() const;
  void BeginContent(bool chunking);
  void RefuseContent(const Reply& reply);
  std::string TraceHeader() const;
  size_t OnContent(std::string_view bytes);
  size_t OnPayload(std::string_view bytes);
  void InspectContent(size_t new_from);
  void SettleHeaders();
  // Of the content so many bytes. True: the policy refuses what it says.
  bool InspectHeader(size_t bytes);
  // Keeps what the record has of them.
  void NoteFields(std::string_view fields);
  void EndPayload();
  void EndContent();
  // To the end of a message, or of a chunk that fails it: the transaction is over.
  void Answer(const Reply& reply);
  void DropContent();
  std::string* content_out() { return dropping_ ? nullptr : &gathered_; }
  const ContentFacts& content_facts() const;
  // Why the content so far can't be accepted, whatever follows.
  std::optional<Reply> ContentRefusal() const;
  bool WantsWrite() const;

  const SessionOptions options_;
  ClientFacts client_;
  AdmissionPolicy& policy_;
  SessionObserver& observer_;
  const bool tls_available_;
  Authenticator* const logins_;

  Transcript* transcript_ = nullptr;
  CheckSelector* checks_ = nullptr;
  std::unique_ptr<CheckQuestion> question_;  // The latest one.
  RcptDecision rcpt_decision_;               // The policy's, while a kRcpt question is open.

  Phase phase_ = Phase::kCommand;
  LineAssembler lines_;
  std::string output_;
  std::string_view verb_;  // Of the command in progress; for the observer.
  int errors_ = 0;
  int refused_recipients_ = 0;
  bool has_reported_ = false;  // A message, or a refusal of mail or of a login.
  std::string first_protocol_error_;
  bool has_had_transaction_ = false;
  bool stopping_ = false;
  bool abandon_ = false;  // kAbandon is owed.
  std::optional<Transaction> transaction_;
  ChannelBindings bindings_;
  std::unique_ptr<LoginExchange> login_;  // The next line belongs to it.
  PendingLogin pending_login_;            // Of `login_`, in kLoggingIn.
  std::function<bool()> login_is_valid_;  // See LoginStep::is_valid.
  bool login_failed_ = false;             // And no other was tried with success since.
  std::string failed_user_;               // While a failed login is reported.

  // The message in progress; BeginContent() resets all of it.
  std::shared_ptr<const Envelope> envelope_;
  std::string queue_id_;
  bool submission_open_ = false;           // Begun, and neither committed nor abandoned.
  std::optional<DataDecoder> decoder_;     // DATA has one,
  std::optional<ContentScanner> scanner_;  // BDAT the other.
  HeaderScan headers_;
  std::string gathered_;
  bool settled_ = false;   // The header section has all that it needs.
  bool written_ = false;   // At least one chunk was taken.
  bool dropping_ = false;  // The message is refused; its content goes nowhere.
  bool ended_ = false;     // All content was seen.
  std::optional<Reply> sink_refusal_;
  FinalFacts final_;

  // The BDAT command in progress.
  BdatArgument bdat_;
  ChunkCounter chunk_;
  std::optional<Reply> bdat_refusal_;  // The payload is swallowed, then this is said.
};

}  // namespace holdfast::smtp
