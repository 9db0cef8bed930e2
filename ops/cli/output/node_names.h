// ops/cli/output/node_names.h
// MemberNames shows people a node's host name beside its id. Nodes write only the id into their
// messages, because those are stored, passed between releases, and part of the JSON output.
// Threads: a value.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace holdfast::cli {

class MemberNames {
 public:
  MemberNames() = default;
  // `nodes`: messages with a node_id and a hostname.
  template <typename Nodes>
  explicit MemberNames(const Nodes& nodes) {
    for (const auto& one : nodes) names_[one.node_id()] = one.hostname();
  }

  // "5 (relay1.example.com)", or "5" if the name is empty or an address literal.
  static std::string Text(uint64_t id, std::string_view hostname);
  std::string Of(uint64_t id) const;

  // Adds the name where `text` first mentions a node, as in "node 5" or "nodes 2, 3 and 5", unless
  // it has that name already. Commands in backticks and quoted replies stay as they are.
  std::string In(std::string_view text) const;
  static bool AreNeededIn(std::string_view text);

 private:
  std::map<uint64_t, std::string> names_;
};

}  // namespace holdfast::cli
