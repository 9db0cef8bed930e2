// node/backup_mx/forwarding/forwarded_mail.h
// ForwardedMail is the last check of a message for an alias with outside targets.
//
//   at RCPT   451 if this node cannot make an SRS address; 452 while the forwarded mail of the
//             alias's domain exceeds its quota
//   at the    Aliases that were added after RCPT are expanded (late_aliases.h). An alias that has
//   end       forwarded the message before gets no second copy: 554 if no other recipient is left.
//             The message gets the sender that dmarc_guard.h chooses, or is quarantined.
//
// Mail of trusted clients is never quarantined, and is forwarded only as foreign_senders.h says.
// A DSN to an SRS address is rewritten here (returned_dsn.h).
//
// Threads: thread-safe. Lifetime: it and everything given outlive every session.
#pragma once

#include <memory>

#include "node/backup_mx/forwarding/forwarder.h"
#include "node/replication/tables/table_store.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

class ForwardedMail final : public smtp::SessionCheckSource {
 public:
  ForwardedMail(const Forwarder& forwarder, TableStore& tables)
      : forwarder_(forwarder), tables_(tables) {}

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

 private:
  const Forwarder& forwarder_;
  TableStore& tables_;
};

}  // namespace holdfast::node
