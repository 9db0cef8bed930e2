// node/lists/alias_map.h
// Reads aliases from the source of a Postfix virtual map (virtual(5)):
//
//   info@shop.example   anna@shop.example, ben@shop.example
//   @shop.example       anna@shop.example     a catch-all
//   @old.example        @shop.example         a domain alias, which keeps the local part
//
// Pipes, files and :include: lists are problems. The node checks what needs the other lists too:
// loops, the size of expansions, and that targets are in hosted domains.
// Threads: pure.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "node/lists/list_text.h"

namespace holdfast::lists {

struct AliasEntry {
  size_t line = 0;
  std::vector<std::string> targets;  // At least one, in the order and letter case of the file.
};

// By local part; "" is the catch-all.
using DomainAliases = std::map<std::string, AliasEntry, std::less<>>;

struct AliasFile {
  std::map<std::string, DomainAliases, std::less<>> domains;
  std::vector<std::string> notes;
  ListProblems problems;

  // The line of the first alias that `message` mentions; 0 if there is none.
  size_t LineMentionedIn(std::string_view message) const;
};

// `default_domain` qualifies names without "@". If it is empty, they are problems.
AliasFile ReadAliasFile(std::string_view bytes, std::string_view default_domain = "");

}  // namespace holdfast::lists
