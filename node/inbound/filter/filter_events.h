// node/inbound/filter/filter_events.h
// Translates the policy and an SMTP session into the terms of the milter protocol. Macros have the
// names and values that Postfix gives them.
// Threads: pure functions.
#pragma once

#include <string>

#include "node/config/milter_settings.h"
#include "smtp/milter/milter_client.h"
#include "smtp/milter/milter_core.h"
#include "smtp/server/check_question.h"

namespace holdfast::node {

smtp::MilterClientOptions MilterOptionsOf(const MilterEntry& milter);

// All macros that are known at MAIL.
smtp::MilterMacros MacrosAtMail(const smtp::CheckQuestion& mail, const std::string& hostname);
void SetRecipientMacros(const smtp::RcptCommand& rcpt, smtp::MilterMacros& macros);

std::string ConnectEventOf(const smtp::ClientFacts& client);
std::string HeloEventOf(const smtp::ClientFacts& client);
std::string MailEventOf(const smtp::MailCommand& mail);
std::string RcptEventOf(const smtp::RcptCommand& rcpt);

}  // namespace holdfast::node
