// node/security/ldap/ldap_certificate.h
// Explains why libldap has refused a server's certificate, which it does not say itself. The text
// is for the operator, and decides nothing.
// Threads: any.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::node {

// `der` is the refused certificate, and `host` the name or address in the server's URL. Names in
// the result are printable ASCII. Reads the system's clock, as the verification did.
std::string ExplainRefusedCertificate(std::string_view der, const std::string& host,
                                      std::string_view authority_file);

}  // namespace holdfast::node
