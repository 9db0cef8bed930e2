// node/http/webhooks/webhook_secrets.h
// The sealed part of a webhook's record.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::node {

struct WebhookSecrets {
  std::string signing;          // For listmonk: USER:TOKEN.
  std::string previous = {};    // Signs as well, for some time after a rotation.
  std::string basic_auth = {};  // USER:PASSWORD.
  std::string url = {};         // From feature level 8 on, because any part of it may be a token.

  // One line each. With `signing` alone, this is the format of feature level 3.
  std::string Encode() const;
  static WebhookSecrets Decode(std::string_view text);
};

// Removes "USER:PASSWORD@" from the URL, and returns it decoded; empty if there is none.
std::string TakeUrlCredentials(std::string& url);

// `text` without the host of `url`, for errors that are stored unencrypted.
std::string WithoutUrlHost(std::string_view text, std::string_view url);

}  // namespace holdfast::node
