// node/objects/dkim_checks.h
// The rules for the domain, selector and size of a DKIM key.
// Threads: pure.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "proto/dkim.pb.h"
#include "smtp/dkim/dkim_signature.h"

namespace holdfast::node {

// The request with its names in their stored form. An error names its field.
absl::StatusOr<admin::DkimAddRequest> CheckedDkimRequest(admin::DkimAddRequest request);

// Normalizes user input: letter case, surrounding white space and a trailing dot. kInvalidArgument
// if it is not a domain name.
absl::StatusOr<std::string> CleanDomain(std::string_view text);
absl::StatusOr<std::string> CleanSelector(std::string_view text);
// kInvalidArgument if the record's name would be too long for DNS.
absl::Status CheckDkimName(const smtp::DkimName& name, std::string_view cname_zone);
// The name of the TXT record in the CNAME zone.
std::string NameInZone(std::string_view selector, std::string_view domain, std::string_view zone);

}  // namespace holdfast::node
