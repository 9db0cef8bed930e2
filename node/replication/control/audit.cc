#include "node/replication/control/audit.h"

#include "base/text.h"
#include "base/utf8.h"
#include "node/replication/control/features.h"
#include "proto/audit_objects.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kAuditValueBytesMax = 400;

std::string AuditValue(std::string_view text) {
  if (text.size() <= kAuditValueBytesMax) return MendUtf8(text);
  return MendUtf8(CutUtf8(text, kAuditValueBytesMax)) + "...";
}

}  // namespace

void AuditObject::Compare(std::string field, std::string before, std::string after) {
  if (before != after) changes.push_back({std::move(field), std::move(before), std::move(after)});
}

std::string EncodeAuditObjects(const std::vector<AuditObject>& objects) {
  constexpr size_t kFramingBytes = 4;
  admin::AuditObjects all;
  size_t bytes = 2 * kFramingBytes;
  const auto fits = [&bytes](size_t more) {
    if (bytes + more + kFramingBytes > kAuditObjectsBytesMax) return false;
    bytes += more + kFramingBytes;
    return true;
  };
  for (const AuditObject& object : objects) {
    admin::AuditObject one;
    one.set_kind(object.kind);
    one.set_name(AuditValue(object.name));
    one.set_removed(object.removed);
    if (!fits(one.ByteSizeLong())) break;
    *all.add_objects() = std::move(one);
  }
  all.set_omitted(static_cast<uint32_t>(objects.size()) - all.objects_size());
  for (int i = 0; i < all.objects_size(); ++i) {
    for (const AuditObject::Change& change : objects[i].changes) {
      admin::AuditChange one;
      one.set_field(change.field);
      one.set_before(AuditValue(change.before));
      one.set_after(AuditValue(change.after));
      if (fits(one.ByteSizeLong())) *all.mutable_objects(i)->add_changes() = std::move(one);
    }
  }
  return all.SerializeAsString();
}

}  // namespace holdfast::node
