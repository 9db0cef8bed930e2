// node/config/written_names.h
// Normalizes names from commands and lists for comparison. They may have surrounding whitespace,
// upper case, a trailing dot or non-ASCII letters.
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace holdfast::node {

// " Shop.Example." gives "shop.example". nullopt: not a valid domain.
std::optional<std::string> WrittenDomain(std::string_view text);

// The key of what smtp::ReadAddress() reads. "*@shop.example" also means a whole domain.
// nullopt: neither an address nor "@domain".
std::optional<std::string> WrittenSender(std::string_view text);
// The same for the policy, limited to the forms that every release reads.
std::optional<std::string> PolicySender(std::string_view text);
// A domain, or an address of the plain form that a route can name.
std::optional<std::string> WrittenDestination(std::string_view text);

}  // namespace holdfast::node
