#include "node/security/domains/domain_signer.h"

#include "node/security/dkim/dkim_records.h"

namespace holdfast::node {

std::optional<smtp::DkimName> FindWaitingKey(const RecordSnapshot& records,
                                             std::string_view domain) {
  while (true) {
    for (const DomainKey& one : DomainKeys(records, domain)) {
      if (one.key.state() == record::DkimKey::WAITING &&
          one.key.algorithm() == record::DkimKey::RSA) {
        return smtp::DkimName{std::string(domain), one.selector};
      }
    }
    const size_t dot = domain.find('.');
    if (dot == std::string_view::npos) return std::nullopt;
    domain.remove_prefix(dot + 1);
  }
}

std::string SignerOf(const RecordSnapshot& records, std::string_view domain) {
  if (const RecordRow* const row = FindSigningKey(records, domain))
    return DkimNameOf(row->name).domain;
  const std::optional<smtp::DkimName> waiting = FindWaitingKey(records, domain);
  return waiting ? waiting->domain : std::string(domain);
}

}  // namespace holdfast::node
