// tests/smtp/scripted_checks.h
// Checks for dialogues, which answer by what the client says:
//
//   EHLO refused.test                 550
//   MAIL from refused@, closing@      550, 421
//   MAIL from nodata@                 451 at DATA or BDAT
//   RCPT at hosted.test               alice exists, team and grüppe are aliases, doubt gets 451,
//                                     closing gets 421, hang gets no answer, others get 550
//   RCPT at other domains             not asked, or asked and left alone if relaying is denied
//   ETRN                              250 for hosted.test, else 459
#pragma once

#include <atomic>
#include <memory>

#include "smtp/server/session_check.h"

namespace holdfast::smtp {

class ScriptedChecks final : public SessionCheckSource, public CheckSelector {
 public:
  explicit ScriptedChecks(bool refuse_connect) : refuse_connect_(refuse_connect) {}

  // Its checks answer in a later turn of the io context.
  std::unique_ptr<SessionCheck> Open(const ClientFacts& client, bool trusted,
                                     const asio::any_io_executor& executor) override;

  bool Wants(const CheckQuestion& question) override;
  void OnTransactionEnd() override { ++transactions_ended_; }
  bool OffersEtrn() override { return true; }
  // False: it never answers.
  bool Answer(CheckQuestion& question) const;

  int transactions_ended() const { return transactions_ended_; }

 private:
  const bool refuse_connect_;
  std::atomic<int> transactions_ended_{0};
};

}  // namespace holdfast::smtp
