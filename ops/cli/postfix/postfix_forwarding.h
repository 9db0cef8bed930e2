// ops/cli/postfix/postfix_forwarding.h
// Converts PostSRSd, version 1 or 2, to the policy's `forwarding`, and writes that for aliases with
// outside targets.
// Threads: pure functions; files come through `read`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/cli/postfix/postfix_context.h"

namespace holdfast::cli {

struct PostSrsd {
  PostfixEntry from;   // The setting with its forward table.
  std::string domain;  // Empty: its configuration was not found, or leaves the default.
  std::string secrets_file;
  std::vector<std::string> own_domains = {};  // Whose senders it leaves unchanged.
  bool uses_database = false;                 // Its addresses do not contain the original sender.
};

// Removes its tables from the canonical maps in `main`, where they would count as unreadable.
std::optional<PostSrsd> TakePostSrsd(std::vector<PostfixEntry>* main, const ReadOtherFile& read);

// Returns the commands that store its secrets. `has_aliases`: some have outside targets.
std::vector<std::string> WritePostfixForwarding(const PostfixContext& context,
                                                const std::optional<PostSrsd>& postsrsd,
                                                bool has_aliases);

}  // namespace holdfast::cli
