// node/security/outbound_auth/scram_login.h
// The client side of SCRAM-SHA-256 and SCRAM-SHA-1 (RFC 5802, RFC 7677), using libgsasl. There is
// no channel binding: the server's certificate has already been verified.
// Threads: BeginScram() on any; a dialogue belongs to one conversation.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "smtp/client/login.h"

namespace holdfast::node {

std::unique_ptr<smtp::LoginDialogue> BeginScram(std::string_view mechanism, const std::string& user,
                                                const std::string& password);

}  // namespace holdfast::node
