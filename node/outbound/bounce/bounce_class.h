// node/outbound/bounce/bounce_class.h
// Classifies a bounce by what the sender should do: remove the address from the list, try again
// later, or find out why the receiver rejects the cluster.
// Threads: pure function.
#pragma once

#include <cstdint>
#include <string_view>

namespace holdfast::node {

// "unknown_user"  the mailbox or domain does not exist, or no longer exists
// "full"          the mailbox is full
// "blocked"       the host rejects this relay: its address, its reputation, a block list
// "policy"        the host rejects this message: sender, content, authentication
// "other"
// `enhanced` and `code` may be empty and 0; `text` may supply the missing information.
std::string_view BounceClass(uint32_t code, std::string_view enhanced, std::string_view text);

}  // namespace holdfast::node
