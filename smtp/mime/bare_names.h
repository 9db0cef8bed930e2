// smtp/mime/bare_names.h
// Which words without a domain in an address field are accounts. A wrong guess invents an address,
// to which replies then go.
// Threads: pure functions. Limits: time is linear in the field.
#pragma once

#include <string_view>

#include "smtp/mime/address_list.h"

namespace holdfast::smtp {

// Such as "root", "www-data" or "app+cron"; not "Inc.", "Müller" or "%recipient%".
bool IsAccountName(std::string_view word);

// What "root" is in "root, Bo <bo@shop.example>". A word with a capital letter always begins the
// display name there.
enum class BeforeName { kPartOfName, kAccountIfLowerCase };

// Gives the accounts in `list` the domain, unless that is empty. The text from which `list` was
// read must still exist.
void QualifyAccounts(std::string_view domain, BeforeName reading, AddressList* list);

}  // namespace holdfast::smtp
