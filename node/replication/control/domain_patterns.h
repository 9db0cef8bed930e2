// node/replication/control/domain_patterns.h
// Finds a domain's entry among the policy's patterns: "example.com", ".example.com" and "*".
// Threads: pure functions.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/check.h"

namespace holdfast::node {

// The value of `key` itself, or of its nearest parent wildcard: for "a.b.example" also ".b.example"
// and ".example". Null when there is none.
template <typename Value>
const Value* FindByDomain(const std::map<std::string, Value>& values, std::string_view key) {
  if (const auto exact = values.find(std::string(key)); exact != values.end()) {
    return &exact->second;
  }
  for (size_t dot = key.find('.'); dot != std::string_view::npos; dot = key.find('.', dot + 1)) {
    const auto parent = values.find(std::string(key.substr(dot)));
    if (parent != values.end()) return &parent->second;
  }
  return nullptr;
}

template <typename Value>
const Value& FindByDomainOrStar(const std::map<std::string, Value>& values, std::string_view key) {
  if (const Value* found = FindByDomain(values, key)) return *found;
  const auto star = values.find("*");
  HOLDFAST_CHECK(star != values.end()) << "settings without a general rule";
  return star->second;
}

}  // namespace holdfast::node
