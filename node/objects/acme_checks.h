// node/objects/acme_checks.h
// The rules for the settings of ACME.
// Threads: pure.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "proto/acme.pb.h"
#include "proto/acme_records.pb.h"

namespace holdfast::node {

// `account` after the request. An error names its field.
absl::StatusOr<record::AcmeAccount> EnabledAccount(record::AcmeAccount account,
                                                   const admin::AcmeEnableRequest& request);

// In lower case, with A-labels. kInvalidArgument: HTTP-01 cannot certify it.
absl::StatusOr<std::string> CertifiableName(std::string_view name);

}  // namespace holdfast::node
