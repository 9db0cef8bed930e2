// node/admin/overview/providers.h
// Identifies the large mailbox provider behind a destination: by the host of the last attempt,
// since providers host many domains, or else by the domain.
// Threads: pure functions.
#pragma once

#include <string_view>

namespace holdfast::node {

// "google", "microsoft", ..., or "other". `host`: as events have it, "mx.a.test [192.0.2.1]:25";
// empty before the first attempt.
std::string_view ProviderOf(std::string_view destination, std::string_view host);

}  // namespace holdfast::node
