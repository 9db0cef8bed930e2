#include "smtp/mime/header_edits.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/text.h"
#include "smtp/mime/bare_names.h"
#include "smtp/mime/field_text.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/mime/header_fields.h"
#include "smtp/mime/trace_header.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

// The null path, unless the address is valid.
Path PathOfMailbox(std::string_view address) {
  PathRules rules;
  rules.allow_utf8 = true;
  return ParseMailbox(address, rules).path.value_or(Path());
}

// For From and Sender. Bare words before a whole address are its name: "Shop <Berlin> <s@x>".
AddressList ReadAuthors(std::string_view value) {
  AddressList list = ReadAddressList(value, AddressRole::kSender);
  const auto whole = std::ranges::find_if(list.addresses, &ListedAddress::has_domain);
  if (whole == list.addresses.end()) return list;
  if (whole != list.addresses.begin()) {
    const std::string_view before(value.data(), whole->written.data());
    whole->name = before.substr(0, before.find_last_not_of("<, \t\r\n") + 1);
  }
  if (std::erase_if(list.addresses, [](const ListedAddress& one) { return !one.has_domain; }) > 0)
    list.is_well_formed = false;
  return list;
}

struct RewrittenField {
  std::optional<std::string> value = std::nullopt;  // Absent: the field stays.
  bool adds_reply_to = false;
};

// Replaces the whole value with one mailbox, which is made from `old`.
RewrittenField AsOneMailbox(std::string_view value, ListedAddress old, const AddressRewrite& to) {
  const std::vector<std::string> shown = FromAddresses(format("From:{}", value));
  std::string address = to.address;
  if (address.starts_with('@')) {
    // An invalid address, such as root@(none), may still have a local part.
    const std::string& source = old.address.empty() && !shown.empty() ? shown.back() : old.address;
    address.insert(0, source.substr(0, source.rfind('@')));
    if (PathOfMailbox(address).is_null()) return {};
  }
  const bool is_same = shown.size() == 1 && EqualsIgnoreCase(shown.front(), address);
  if (is_same && (!to.name || PlainName(*to.name) == PlainName(old.name))) return {};
  if (to.name) {
    old.name = *to.name;
    old.comment = {};
  } else if (old.comment.empty() && value.find_first_of("<@") == std::string_view::npos) {
    old.name = value;
  }
  return {WriteMailbox({address, true, {}, old.name, old.comment}), to.adds_reply_to && !is_same};
}

RewrittenField RewriteAddresses(const AddressField& field, std::string_view value,
                                const HeaderEdits& edits, std::vector<MatchedAddress>* matched) {
  const bool is_from = &field == &kFromField;
  const bool is_author = is_from || &field == &kSenderField;
  const bool is_replaced = is_author && !edits.from.empty();
  if (!is_replaced && !edits.rewrite_of) return {};
  bool matches = false;
  const auto find = [&](const Path& path) {
    const AddressRewrite* const to = edits.Find(field, path);
    matches |= to != nullptr;
    if (to != nullptr && matched != nullptr) matched->push_back({&field, path.mailbox(), to});
    return to;
  };
  AddressList list = is_author ? ReadAuthors(value) : ReadAddressList(value, field.role);
  // A rule for an account must find it wherever Postfix's maps do.
  QualifyAccounts(edits.bare_name_domain, BeforeName::kAccountIfLowerCase, &list);
  // As in ReadAuthors(), a word without a domain does not stay beside an author.
  if (is_author && !std::ranges::all_of(list.addresses, &ListedAddress::has_domain))
    list.is_well_formed = false;
  RewrittenField result;
  bool has_address = false;
  bool changes = false;
  for (ListedAddress& one : list.addresses) {
    if (!one.has_domain) continue;
    has_address = true;
    const Path path = PathOfMailbox(one.address);
    const AddressRewrite* const to = path.is_null() ? nullptr : find(path);
    if (to == nullptr) continue;
    if (is_from && to->name) return AsOneMailbox(value, one, *to);
    std::string address =
        to->address.starts_with('@') ? path.local_part + to->address : to->address;
    changes |= address != one.address || !list.is_well_formed;
    result.adds_reply_to |= to->adds_reply_to && !EqualsIgnoreCase(address, one.address);
    one.address = std::move(address);
  }
  // Reply-To has all the authors, so From needs their new address only once.
  if (is_from && result.adds_reply_to) {
    const auto repeated =
        std::unique(list.addresses.begin(), list.addresses.end(),
                    [](const auto& a, const auto& b) { return a.address == b.address; });
    list.is_well_formed &= repeated == list.addresses.end();
    list.addresses.erase(repeated, list.addresses.end());
  }
  if (changes) result.value = WriteAddressList(value, list);
  if (matches) return result;
  ListedAddress first = list.addresses.empty() ? list.unaddressed : list.addresses.front();
  if (!list.addresses.empty()) first.address = list.addresses.back().address;
  if (const AddressRewrite* const to = is_from && !has_address ? find(Path()) : nullptr)
    return AsOneMailbox(value, first, *to);
  if (is_replaced) return AsOneMailbox(value, first, {"", edits.from, std::nullopt, true});
  return {};
}

// Empty if a part of the old From cannot be read, or none of its addresses has a domain.
std::string ReplyToOf(std::string_view from) {
  const AddressList list = ReadAuthors(from);
  return list.odd.empty() && !list.addresses.empty() ? WriteAddressList(from, list) : "";
}

// Longer addresses must not make a line too long.
std::string FoldedAddressField(std::string_view name, std::string_view value) {
  std::string field;
  AppendFitted(ToLowerAscii(name), format("{}: {}\r\n", name, value), /*ascii_only=*/false, field);
  return field;
}

// The relay has yet to act on these fields, so a wider pattern spares them.
constexpr std::string_view kControlFieldPatterns[] = {
    "x-holdfast-*", "x-mailgun-*", "x-smtpapi",   "x-msys-api", "x-pm-*",
    "x-mc-*",       "x-mj-*",      "x-mailjet-*", "x-ses-*",    "x-listmonk-campaign"};

bool RemovesField(const HeaderEdits& edits, std::string_view name) {
  if (edits.removes_blind_copies && IsBlindCopyField(name)) return true;
  return std::ranges::any_of(edits.removed, [name](const std::string& removed) {
    return MatchesFieldName(removed, name) &&
           std::ranges::none_of(kControlFieldPatterns, [&](std::string_view control) {
             return MatchesFieldName(control, name) && !MatchesFieldName(control, removed);
           });
  });
}

struct EditedField : HeaderField {
  std::string_view whole;
  std::optional<std::string> replacement = std::nullopt;  // Whole fields, or none.

  bool Is(std::string_view other) const { return EqualsIgnoreCase(name, other); }
};

// Returns the names of the fields that change, in lower case.
std::set<std::string> RemoveAndRewrite(const HeaderEdits& edits, std::vector<EditedField>& fields,
                                       std::vector<MatchedAddress>* matched) {
  std::set<std::string> changed;
  bool needs_reply_to =
      edits.sets_reply_to && !RemovesField(edits, "Reply-To") &&
      std::ranges::none_of(fields, [](const EditedField& one) { return one.Is("Reply-To"); });
  for (EditedField& field : fields) {
    if (RemovesField(edits, field.name) && !IsHoldfastReceivedField(field.whole)) {
      field.replacement.emplace();
    } else if (const AddressField* const known = FindAddressField(field.name)) {
      const std::string_view old = WithoutBlanks(field.text);
      const RewrittenField rewritten = RewriteAddresses(*known, old, edits, matched);
      if (!rewritten.value) continue;
      field.replacement = FoldedAddressField(field.name, *rewritten.value);
      const bool is_kept = known == &kFromField && rewritten.adds_reply_to && needs_reply_to;
      if (const std::string reply_to = is_kept ? ReplyToOf(old) : ""; !reply_to.empty()) {
        *field.replacement += FoldedAddressField("Reply-To", reply_to);
        changed.insert("reply-to");
        needs_reply_to = false;
      }
    }
    if (field.replacement) changed.insert(ToLowerAscii(field.name));
  }
  return changed;
}

void RemoveBrokenSignatures(const std::set<std::string>& changed,
                            std::vector<EditedField>& fields) {
  const auto is_changed = [&changed](const std::string& name) { return changed.contains(name); };
  for (EditedField& field : fields) {
    if (field.Is("DKIM-Signature") && std::ranges::any_of(NamesSignedBy(field), is_changed))
      field.replacement.emplace();
  }
}

void QualifyUnsignedFields(std::string_view domain, std::vector<EditedField>& fields) {
  std::optional<std::set<std::string>> signed_names;
  for (EditedField& field : fields) {
    const auto value = field.replacement ? std::nullopt : QualifiedValue(field, domain);
    if (!value) continue;
    if (!signed_names) {
      signed_names.emplace();
      for (const EditedField& one : fields) {
        if (!one.replacement) signed_names->merge(NamesSignedBy(one));
      }
    }
    if (!signed_names->contains(ToLowerAscii(field.name)))
      field.replacement = FoldedAddressField(field.name, *value);
  }
}

}  // namespace

bool MatchesFieldName(std::string_view pattern, std::string_view name) {
  if (!pattern.ends_with('*')) return EqualsIgnoreCase(pattern, name);
  pattern.remove_suffix(1);
  return EqualsIgnoreCase(pattern, name.substr(0, pattern.size()));
}

std::string EditHeader(std::string_view header, const HeaderEdits& edits,
                       std::vector<MatchedAddress>* matched) {
  std::string edited;
  edited.reserve(header.size() + 256);
  std::vector<EditedField> fields;
  fields.reserve(12);
  for (std::string_view rest = header; const std::optional<HeaderField> next = TakeField(rest);) {
    fields.push_back({*next, header.substr(0, header.size() - rest.size())});
    header = rest;
  }
  std::set<std::string> changed = RemoveAndRewrite(edits, fields, matched);
  for (const std::string& field : edits.added) {
    edited.append(field).append("\r\n");
    changed.insert(ToLowerAscii(field.substr(0, field.find(':'))));
  }
  if (!changed.empty()) RemoveBrokenSignatures(changed, fields);
  QualifyUnsignedFields(edits.bare_name_domain, fields);
  for (const EditedField& field : fields)
    edited += field.replacement ? std::string_view(*field.replacement) : field.whole;
  edited += header;
  return edited;
}

}  // namespace holdfast::smtp
