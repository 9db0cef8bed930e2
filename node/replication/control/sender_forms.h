// node/replication/control/sender_forms.h
// The keys under which routes, pauses and suppressions match an address.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace holdfast::node {

class PolicySnapshot;

// Normalized and most specific first: "anna@shop.example", then "@shop.example". For the null
// sender: "<>".
std::vector<std::string> SenderForms(std::string_view sender);

// The same, but with "anna@shop.example" between "anna+news@shop.example" and its domain. A hosted
// or relay domain has the recipient_delimiter that applies to it. At a foreign domain only "+"
// begins an extension, because "anna-maria" is another person there. `is_users`: the address is the
// sender of a user, who may also use the policy's delimiters. `policy` may be null.
std::vector<std::string> FormsWithExtension(const PolicySnapshot* policy, std::string_view address,
                                            bool is_users = false);

}  // namespace holdfast::node
