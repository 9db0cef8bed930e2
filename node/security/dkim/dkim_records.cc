#include "node/security/dkim/dkim_records.h"

#include <algorithm>

#include "base/text.h"
#include "node/replication/records/record_store.h"

namespace holdfast::node {

using record::DkimKey;

std::string DkimRecordName(const smtp::DkimName& name) {
  return format("{}/{}", name.domain, name.selector);
}

smtp::DkimName DkimNameOf(std::string_view record_name) {
  const size_t slash = std::min(record_name.find('/'), record_name.size());
  return {std::string(record_name.substr(0, slash)),
          std::string(record_name.substr(std::min(slash + 1, record_name.size())))};
}

record::DkimKey DkimOpenPart(const RecordRow& row) {
  record::DkimKey key;
  // An unparsable record yields a waiting key with empty fields.
  (void)key.ParseFromString(RecordStore::OpenPart(row));
  return key;
}

std::span<const RecordRow> DkimKeysOf(const RecordSnapshot& records, std::string_view domain) {
  const std::span<const RecordRow> keys = records.All(kDkimKind);
  const std::string prefix = format("{}/", domain);
  const auto begin = std::partition_point(keys.begin(), keys.end(),
                                          [&](const RecordRow& row) { return row.name < prefix; });
  const auto end = std::partition_point(
      begin, keys.end(), [&](const RecordRow& row) { return row.name.starts_with(prefix); });
  return {begin, end};
}

std::vector<DomainKey> DomainKeys(const RecordSnapshot& records, std::string_view domain) {
  std::vector<DomainKey> keys;
  for (const RecordRow& row : DkimKeysOf(records, domain)) {
    keys.push_back({DkimNameOf(row.name).selector, DkimOpenPart(row)});
  }
  return keys;
}

std::vector<std::string> DomainsOf(std::span<const RecordRow> keys) {
  std::vector<std::string> domains;
  for (const RecordRow& row : keys) {
    std::string domain = DkimNameOf(row.name).domain;
    if (!domains.empty() && domains.back() == domain) continue;
    if (DkimOpenPart(row).state() != DkimKey::REMOVED) domains.push_back(std::move(domain));
  }
  return domains;
}

namespace {

const RecordRow* FindSigning(std::span<const RecordRow> rows, DkimKey::Algorithm algorithm) {
  for (const RecordRow& row : rows) {
    const DkimKey key = DkimOpenPart(row);
    if (key.state() == DkimKey::SIGNING && key.algorithm() == algorithm) return &row;
  }
  return nullptr;
}

}  // namespace

const RecordRow* FindSigningKey(const RecordSnapshot& records, std::string_view domain) {
  while (!domain.empty()) {
    const RecordRow* const row = FindSigning(DkimKeysOf(records, domain), DkimKey::RSA);
    if (row != nullptr) return row;
    const size_t dot = domain.find('.');
    domain = dot == std::string_view::npos ? "" : domain.substr(dot + 1);
  }
  return nullptr;
}

const RecordRow* FindCompanion(const RecordSnapshot& records, const RecordRow& signing) {
  return FindSigning(DkimKeysOf(records, DkimNameOf(signing.name).domain), DkimKey::ED25519);
}

}  // namespace holdfast::node
