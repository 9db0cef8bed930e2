// node/admin/maintenance/member_records.h
// The control group's records of proto/members.proto.
// Threads: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "node/common/member_settings.h"
#include "node/replication/records/record_store.h"
#include "proto/members.pb.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

inline constexpr std::string_view kMemberKind = "member";
// Both have a MemberSetRequest: the services of new nodes, and the last one with `check_only`.
inline constexpr std::string_view kServicesRecord = "services";
inline constexpr std::string_view kCheckRecord = "check";
// A node's id follows.
inline constexpr std::string_view kSettingsPrefix = "settings-";
inline constexpr std::string_view kReportPrefix = "report-";

// Empty if the record is missing or damaged.
template <typename Value>
Value MemberRecord(const RecordSnapshot& records, std::string_view name) {
  Value value;
  const RecordRow* const row = records.Find(kMemberKind, name);
  if (row != nullptr && !value.ParseFromString(RecordStore::OpenPart(*row))) value.Clear();
  return value;
}

inline admin::MemberSettings StoredSettingsOf(const RecordSnapshot& records, uint64_t node_id) {
  return MemberRecord<admin::MemberSettings>(records, format("{}{}", kSettingsPrefix, node_id));
}

// The name that the node last reported, or else the one that it was given. Empty if unknown.
inline std::string StoredHostnameOf(const RecordSnapshot& records, uint64_t node_id) {
  const std::string name = HostnameIn(
      MemberRecord<admin::MemberReport>(records, format("{}{}", kReportPrefix, node_id)).running());
  return name.empty() ? StoredSettingsOf(records, node_id).hostname() : name;
}

inline std::vector<smtp::IpAddress> SourceAddressesOf(const admin::MemberSettings& settings) {
  std::vector<smtp::IpAddress> all;
  for (const std::string& text : settings.source_addresses()) {
    if (const auto address = smtp::IpAddress::Parse(text)) all.push_back(*address);
  }
  return all;
}

}  // namespace holdfast::node
