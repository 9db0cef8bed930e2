// ops/cli/setup/provider_limits.h
// Starting limits for the large mailbox providers, as policy text. They are text and not defaults,
// so that nodes of different releases apply the same limits.
// Threads: a constant.
#pragma once

#include <string_view>

namespace holdfast::cli {

inline constexpr std::string_view kProviderLimits =
    R"(# Starting limits for large mailbox providers, matched by MX host name. Only Yahoo's 20 messages
# per connection is a published figure. The others are cautious estimates: raise them while
# `holdfast pool list` shows no throttling. address_message_rate counts each source address of
# mail in streams. The number of connections adapts to each receiver.

# Google: Gmail and Workspace.
next_hops { host: ".google.com" messages_per_connection_max: 50 address_message_rate: "600/1m" }
next_hops { host: ".googlemail.com" messages_per_connection_max: 50 address_message_rate: "600/1m" }

# Microsoft: Outlook.com and Hotmail, then Microsoft 365 without and with DANE.
next_hops { host: ".olc.protection.outlook.com" messages_per_connection_max: 50
            address_message_rate: "300/1m" }
next_hops { host: ".mail.protection.outlook.com" messages_per_connection_max: 50
            address_message_rate: "300/1m" }
next_hops { host: ".mx.microsoft" messages_per_connection_max: 50 address_message_rate: "300/1m" }

# Yahoo and AOL.
next_hops { host: ".yahoodns.net" messages_per_connection_max: 20 address_message_rate: "300/1m" }

# Apple: iCloud Mail.
next_hops { host: ".icloud.com" messages_per_connection_max: 5 address_message_rate: "200/1m" }

# Orange.
next_hops { host: ".orange.fr" address_message_rate: "200/1m" }

# GMX and WEB.DE.
next_hops { host: ".gmx.net" messages_per_connection_max: 20 address_message_rate: "300/1m" }
next_hops { host: ".web.de" messages_per_connection_max: 20 address_message_rate: "300/1m" }

# Mimecast.
next_hops { host: ".mimecast.com" address_message_rate: "300/1m" }
)";

}  // namespace holdfast::cli
