// smtp/mime/header_edits.h
// Changes to a message's header section. Fields that no change concerns keep their bytes, and an
// address field that changes is well formed afterwards. A DKIM signature is removed if it covers a
// field that is rewritten, removed or added.
// Threads: values and pure functions.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/mime/address_fields.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {

struct AddressRewrite {
  std::string rule;
  std::string address;  // Or "@domain".
  // In ASCII, as written in a field; may be empty. If present, From becomes this one mailbox.
  std::optional<std::string> name = std::nullopt;
  bool adds_reply_to = false;
};

// Null: the address stays. The null path stands for a From field without any valid address. The
// function owns its results.
using RewriteLookup = std::function<const AddressRewrite*(const AddressField&, const Path&)>;

struct MatchedAddress {
  const AddressField* field;
  std::string address;
  const AddressRewrite* rewrite;
};

struct HeaderEdits {
  // The one new address in From and Sender, or "@domain", unless `rewrite_of` matches there. The
  // display name stays. Empty: no change.
  std::string from = {};
  // The old From may become Reply-To, unless there is one or `removed` names it.
  bool sets_reply_to = true;
  // Names in lower case; a final "*" stands for any rest. The Received fields that Holdfast has
  // written stay, so that a loop still ends.
  std::vector<std::string> removed = {};
  std::vector<std::string> added = {};  // Whole fields without CRLF. They go to the top.
  RewriteLookup rewrite_of = nullptr;
  // For names without a domain, except in a field that stays signed. Empty: they stay.
  std::string bare_name_domain = {};
  bool removes_blind_copies = false;

  bool empty() const {
    return from.empty() && removed.empty() && added.empty() && !rewrite_of &&
           bare_name_domain.empty() && !removes_blind_copies;
  }
  const AddressRewrite* Find(const AddressField& field, const Path& address) const {
    return rewrite_of ? rewrite_of(field, address) : nullptr;
  }
};

// `pattern` is as in HeaderEdits::removed.
bool MatchesFieldName(std::string_view pattern, std::string_view name);

// `header` has whole fields, and may end with the empty line. `matched`, unless null, gets the
// results of `rewrite_of`.
std::string EditHeader(std::string_view header, const HeaderEdits& edits,
                       std::vector<MatchedAddress>* matched = nullptr);

}  // namespace holdfast::smtp
