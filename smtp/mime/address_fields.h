// smtp/mime/address_fields.h
// The header fields that hold addresses, and the repair that the relay and sendmail apply to them.
// Threads: pure functions. Limits: time and memory are linear in the input.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "smtp/mime/address_list.h"
#include "smtp/mime/header_fields.h"

namespace holdfast::smtp {

struct AddressField {
  std::string_view name;
  AddressRole role;
};

// The same fields and roles as in Postfix's classes header_sender and header_recipient.
inline constexpr AddressField kAddressFields[] = {
    {"From", AddressRole::kSender},
    {"Sender", AddressRole::kSender},
    {"Reply-To", AddressRole::kSender},
    {"Resent-From", AddressRole::kSender},
    {"Resent-Sender", AddressRole::kSender},
    {"Return-Path", AddressRole::kSender},
    {"Errors-To", AddressRole::kSender},
    {"Mail-Followup-To", AddressRole::kSender},
    {"Return-Receipt-To", AddressRole::kSender},
    {"Disposition-Notification-To", AddressRole::kSender},
    {"To", AddressRole::kRecipient},
    {"Cc", AddressRole::kRecipient},
    {"Bcc", AddressRole::kRecipient},
    {"Apparently-To", AddressRole::kRecipient},
    {"Resent-To", AddressRole::kRecipient},
    {"Resent-Cc", AddressRole::kRecipient},
    {"Resent-Bcc", AddressRole::kRecipient},
    {"Resent-Reply-To", AddressRole::kRecipient},
};
inline constexpr const AddressField& kFromField = kAddressFields[0];
inline constexpr const AddressField& kSenderField = kAddressFields[1];

// For sets of the fields above.
constexpr uint32_t FieldBit(const AddressField& field) { return 1U << (&field - kAddressFields); }
// In any letter case; null for other fields.
const AddressField* FindAddressField(std::string_view name);

// The value from which `list` was read, with the addresses that `list` has now. A well-formed value
// keeps its other bytes. Any other is written anew from the addresses that have a domain.
std::string WriteAddressList(std::string_view value, const AddressList& list);

// The field's value with the domain after each bare name, such as cron's "root (Cron Daemon)".
// nullopt: it is no address field, has no such name, cannot be read completely, or has a word that
// may be something else (smtp/mime/bare_names.h).
std::optional<std::string> QualifiedValue(const HeaderField& field, std::string_view domain);

// The names, in lower case, that a DKIM-Signature or ARC-Message-Signature covers. Empty for other
// fields.
std::set<std::string> NamesSignedBy(const HeaderField& field);

// Bcc or Resent-Bcc, whose addresses the other recipients must not read (RFC 5322 3.6.3).
bool IsBlindCopyField(std::string_view name);

}  // namespace holdfast::smtp
