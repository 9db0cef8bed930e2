// smtp/mime/header_edits.h
// Changes to a message's header section. Fields that no change concerns keep their bytes.
// Threads: values and pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace holdfast::smtp {

struct HeaderEdits {
  // The new address in From and Sender, or "@domain". Display names stay. If From changes, DKIM
  // signatures are removed, because they all cover it. Empty: no change.
  std::string from = {};
  // The old From becomes Reply-To, unless there is one or `removed` names it.
  bool sets_reply_to = true;
  // Names in lower case; a final "*" stands for any rest. The Received fields that Holdfast has
  // written stay, so that a loop still ends.
  std::vector<std::string> removed = {};
  std::vector<std::string> added = {};  // Whole fields without CRLF. They go to the top.

  bool empty() const { return from.empty() && removed.empty() && added.empty(); }
};

// `pattern` is as in HeaderEdits::removed.
bool MatchesFieldName(std::string_view pattern, std::string_view name);

// `header` has whole fields, and may end with the empty line.
std::string EditHeader(std::string_view header, const HeaderEdits& edits);

}  // namespace holdfast::smtp
