// node/inbound/streams/provider_fields.h
// Decides which of the providers' control fields in a submitted message are meant for Holdfast,
// reads those (provider_options.h), and removes them.
//
//   a provider has sent the message, which is now forwarded      not read, kept
//   all recipients are routed to the provider                    not read, kept
//   some are, or a DKIM signature covers the field               read, kept
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/inbound/streams/provider_options.h"
#include "node/replication/control/policy.h"
#include "smtp/server/envelope.h"

namespace holdfast::node {

struct ProviderFields {
  ProviderOptions options;
  std::string listmonk_campaign;       // X-Listmonk-Campaign, which is kept; may be empty.
  std::optional<std::string> content;  // nullopt: no field was removed.
};

// `content` begins with the whole header section.
// Errors: kInvalidArgument, with a message for the sender that names the field.
absl::StatusOr<ProviderFields> TakeProviderFields(std::string_view content,
                                                  const smtp::Envelope& envelope,
                                                  const PolicySnapshot& policy);

// Whether the route's next hop reads the provider's control fields.
bool LeadsToProvider(const RouteSettings& route, MailProvider provider);

}  // namespace holdfast::node
