// node/lists/domain_list.h
// Reads hosted domains from a file. The columns are domain, primary, profile and contact: in any
// order below a CSV header, or else in this order, separated as in CSV or by blanks. A Postfix
// transport map therefore works too, and so does a relay_domains map: without a header, a plain
// word such as OK is not a primary. Only the domain is validated here; the node checks the rest.
//
//   domain,primary,profile,contact
//   customer.example,[mail.customer.example],backup,admin@other.example
//
// Threads: pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "node/lists/list_text.h"

namespace holdfast::lists {

struct DomainRow {
  size_t line = 0;
  std::string domain;  // As ReadListDomain() returns it.
  // Valid UTF-8; empty if not given.
  std::string primary;
  std::string profile;
  std::string contact;
  // Whether the row has a cell for the column, which may be empty.
  bool has_profile = false;
  bool has_contact = false;
};

struct DomainFile {
  std::vector<DomainRow> rows;  // Each domain once.
  std::vector<std::string> notes;
  ListProblems problems;
};

DomainFile ReadDomainFile(std::string_view bytes);

// The header and the lines of the CSV form, each with its line end.
inline constexpr std::string_view kDomainFileHeader = "domain,primary,profile,contact\n";
std::string DomainFileLine(const DomainRow& row);

}  // namespace holdfast::lists
