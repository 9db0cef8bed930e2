// node/backup_mx/forwarding/returned_dsn.h
// A target's DSN for forwarded mail names the target: in its text, in its status fields, and in
// the fields that the target has added to the returned header. Where an alias leads is private, so
// the original sender gets a DSN of this cluster instead. Only these parts are copied into it:
//
//   the action, the status code and the reply code   of each recipient
//   the alias                                        if it is known not to be a target
//   From, To, Subject, Message-ID and the like       from the returned header
//   the sender's ENVID
//
// Mail from MAILER-DAEMON that cannot be read counts as a failure. Other mail, such as an automatic
// reply, is no DSN.
//
// Threads: pure function.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/control/policy.h"
#include "queue/dsn/report.h"
#include "smtp/reports/report.h"

namespace holdfast::node {

struct ReturnedDsn {
  queue::Report report;
  std::vector<smtp::ReportedRecipient> targets;  // As the target has reported them, for the log.
};

// `content` is the beginning of a message to an SRS address. Of `facts`, the caller sets the names
// of this relay, the ids, `now` and `to`. nullopt: the message is no DSN.
std::optional<ReturnedDsn> RewriteReturnedDsn(std::string_view content, queue::ReportFacts facts,
                                              const PolicySnapshot& policy);

}  // namespace holdfast::node
