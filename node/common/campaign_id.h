// node/common/campaign_id.h
// The id under which the queue counts mail with the header field X-Holdfast-Campaign.
// Threads: pure function.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::node {

// For Envelope.mailing: "Z" and 75 bits of SHA-256, in the form of a queue id. `owner` is the
// UserIdScope() of the envelope's `auth_user`, so two users never share a campaign.
std::string CampaignId(std::string_view owner, std::string_view name);

}  // namespace holdfast::node
