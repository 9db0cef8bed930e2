// node/outbound/delivery/mail_trust.h
// Whether a message came from a trusted source, by its envelope. Only such mail is signed.
// Threads: a pure function.
#pragma once

#include "node/outbound/delivery/attempt.h"
#include "proto/command.pb.h"

namespace holdfast::node {

MailTrust MailTrustOf(const command::Envelope& envelope);

}  // namespace holdfast::node
