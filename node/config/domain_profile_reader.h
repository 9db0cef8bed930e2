// node/config/domain_profile_reader.h
// The part of the policy reader for `domain_profiles`. Only for policy_reader.cc.
// Threads: functions without state. Errors: problems at the field's position.
#pragma once

#include <memory>
#include <string>

#include "node/config/config_text.h"
#include "node/config/settings.h"

namespace holdfast::node {

// Reads the field `tls` of a profile, a route or `outbound`, if it is present.
void ReadTlsPolicy(const ConfigScope& scope, TlsPolicy* tls);

// Reads the field `recipient_delimiter` of the policy or a profile, if it is present.
void ReadDelimiterField(const ConfigScope& scope, std::string* delimiter);

// Never nullptr: the built-in profiles are always included.
std::shared_ptr<const DomainProfiles> ReadDomainProfiles(const ConfigScope& root,
                                                         TlsPolicy outbound_tls);

}  // namespace holdfast::node
