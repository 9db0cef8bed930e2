// smtp/protocol/reply_subject.h
// Decides whether the words of a reply are about its recipient. Only listed words agree with that,
// so an unforeseen word leaves the reply in doubt. Texts are in lower case, with single spaces.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::smtp {

// Blanks each "address", "user" and the like that another word qualifies, as in "forwarding
// address" or "user database". The rest can be searched for a statement about the recipient.
std::string WithoutOtherSubjects(std::string_view text);

// Whether the text says that the search for the address failed, or concerned the sender.
bool NamesFailedLookup(std::string_view text);

// Whether the text says no more than that the recipient is refused or missing. Links, host names
// and identifiers say nothing.
bool HasNoOtherWords(std::string_view text);

}  // namespace holdfast::smtp
