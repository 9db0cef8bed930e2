// tests/fuzz/input_parts.h
// Divides an input at a separator. Unlike a length, a separator survives insertions and deletions.
// Threads: pure.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

namespace holdfast {

// Without empty parts.
inline std::vector<std::string_view> InputParts(std::string_view input,
                                                std::string_view separator = "\n==") {
  std::vector<std::string_view> parts;
  while (!input.empty()) {
    const std::string_view part = input.substr(0, input.find(separator));
    if (!part.empty()) parts.push_back(part);
    input.remove_prefix(std::min(input.size(), part.size() + separator.size()));
  }
  return parts;
}

}  // namespace holdfast
