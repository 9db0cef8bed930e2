// node/lists/domain_list.h
// Reads hosted domains from a file. The columns are domain, primary, profile and contact: in any
// order below a CSV header, or else in this order, separated as in CSV or by blanks. A Postfix
// transport map therefore works too, and so do a relay_domains map and cPanel's userdomains: unless
// a header calls it the primary, a plain word such as OK is none. Only the domain is validated
// here; the node checks the rest.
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

// What a line such as "a.example, b.example" means in a file without a header.
enum class DomainPairs {
  kAssumePrimary,  // Like kPrimary, with a note.
  kAmbiguous,      // It is a problem.
  kPrimary,        // The MX hosts of b.example are the primary of a.example.
  kDomains,        // Every word of the file is a domain.
};

DomainFile ReadDomainFile(std::string_view bytes, DomainPairs pairs = DomainPairs::kAssumePrimary);

// The header and the lines of the CSV form, each with its line end.
inline constexpr std::string_view kDomainFileHeader = "domain,primary,profile,contact\n";
std::string DomainFileLine(const DomainRow& row);

}  // namespace holdfast::lists
