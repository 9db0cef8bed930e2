// node/replication/control/sender_forms.h
// The keys under which sender rules match a reverse-path.
// Threads: a pure function.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace holdfast::node {

// Normalized and most specific first: "anna@shop.example", then "@shop.example". For the null
// sender: "<>".
std::vector<std::string> SenderForms(std::string_view sender);

}  // namespace holdfast::node
