// ops/cli/postfix/postfix_mynetworks.h
// Reads mynetworks, or derives it from mynetworks_style.
// Threads: a pure function.
#pragma once

#include <vector>

#include "ops/cli/postfix/postfix_context.h"

namespace holdfast::cli {

// The networks in their order; an exception begins with "!". Notes what is left out.
std::vector<PostfixEntry> ReadPostfixMynetworks(const PostfixContext& context);

}  // namespace holdfast::cli
