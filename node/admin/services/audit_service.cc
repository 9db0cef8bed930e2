#include "node/admin/services/audit_service.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ascii.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_views.h"
#include "node/config/written_names.h"
#include "node/outbound/suppression/suppression_table.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/audit.h"
#include "proto/audit.grpc.pb.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kLinesMax = 1000;
constexpr uint32_t kLinesPerRead = 500;
constexpr size_t kAuditPageBytes = 3 << 20;  // Clients of gRPC accept 4 MiB by default.
constexpr size_t kObjectNameBytesMax = 512;
constexpr uint64_t kSecondsMax = uint64_t{10000} * 24 * 3600;
constexpr absl::Duration kFreshMax = absl::Seconds(2);

// "uid=0(root)".
void FillCaller(std::string_view caller, admin::AuditLine* line) {
  constexpr std::string_view kUid = "uid=";
  if (!caller.starts_with(kUid)) return;
  caller.remove_prefix(kUid.size());
  uint32_t uid = 0;
  const char* const end = caller.data() + caller.size();
  const auto [rest, error] = std::from_chars(caller.data(), end, uid);
  if (error != std::errc()) return;
  line->set_uid(uid);
  const std::string_view name = caller.substr(static_cast<size_t>(rest - caller.data()));
  if (name.size() > 2) line->set_uid_name(std::string(name.substr(1, name.size() - 2)));
}

bool IsBy(const admin::AuditLine& line, const std::string& actor) {
  if (actor.empty() || line.actor() == actor) return true;
  if (line.actor().substr(line.actor().find(':') + 1) == actor) return true;
  return line.has_uid() && (line.uid_name() == actor || format("{}", line.uid()) == actor);
}

bool IsVerb(const admin::AuditLine& line, const std::string& verb) {
  return verb.empty() || line.verb() == verb || line.verb().starts_with(verb + " ");
}

// The forms in which entries name an object, in lower case.
std::vector<std::string> NamesOfObject(std::string_view written) {
  written = Trimmed(written);
  if (written.empty()) return {};
  std::vector<std::string> names = {smtp::ToLowerAscii(written)};
  if (auto domain = WrittenDomain(written)) names.push_back(*std::move(domain));
  if (const auto row = SuppressionFor(written, "", "", SuppressionReason::kManual); row.ok())
    names.push_back(HashText(row->address_hash));
  return names;
}

bool IsAboutObject(const admin::AuditLine& line, const std::vector<std::string>& names) {
  if (names.empty()) return true;
  std::string text = format(" {} ", line.detail());
  for (const admin::AuditObject& one : line.about().objects()) {
    text += format("{} {} ", one.kind(), one.name());
    for (const admin::AuditChange& change : one.changes()) {
      if (change.field() == "user") text += format("{} {} ", change.before(), change.after());
    }
  }
  text = smtp::ToLowerAscii(text);
  constexpr std::string_view kBefore = " /@\"";
  constexpr std::string_view kAfter = " /,:\"";
  for (const std::string& name : names) {
    for (size_t at = 0; (at = text.find(name, at + 1)) != std::string::npos;) {
      if (kBefore.contains(text[at - 1]) && kAfter.contains(text[at + name.size()])) return true;
    }
  }
  return false;
}

// The log stores only hashes, so that an address can be erased.
void ShowSuppressedAddresses(const AuditServiceParts& parts, admin::AuditObjects* about) {
  for (admin::AuditObject& one : *about->mutable_objects()) {
    const std::optional<std::string> hash = ParseHashText(one.name());
    if (one.kind() != "suppression" || !hash) continue;
    const auto found = ListSuppressions(parts.tables, {.address_hash = *hash, .inactive = true}, "",
                                        1, parts.clock.Now());
    if (found.ok() && !found->rows.empty() && !found->rows[0].address.empty())
      one.set_name(found->rows[0].address);
  }
}

class AuditService final : public AdminMethods<admin::Audit> {
 public:
  explicit AuditService(const AuditServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(AuditList, List);

 private:
  absl::Status List(const AdminCall& call, const admin::AuditListRequest& request,
                    admin::AuditListResponse* response) {
    if (request.object().size() > kObjectNameBytesMax)
      return absl::InvalidArgumentError("the name of the object is longer than 512 bytes");
    const std::vector<std::string> names = NamesOfObject(request.object());
    size_t bytes = 0;
    const uint32_t lines_max =
        request.lines_max() == 0 ? kLinesMax : std::min(request.lines_max(), kLinesMax);
    if (request.before_line() == 0) {
      const absl::Duration at_most = std::min(kFreshMax, (call.deadline - parts_.clock.Now()) / 2);
      for (const LateGroup& late : parts_.fresh.Wait({kControlGroup}, at_most)) {
        admin::LateGroup& one = *response->add_late_groups();
        one.set_group(late.group.value());
        one.set_reason(late.reason);
      }
    }
    const int64_t since_us =
        request.since_seconds() == 0
            ? 0
            : absl::ToUnixMicros(parts_.clock.Now() -
                                 absl::Seconds(std::min(request.since_seconds(), kSecondsMax)));
    uint64_t behind =
        request.before_line() == 0 ? parts_.control.LastAuditLine() + 1 : request.before_line();
    while (behind > 1) {
      const uint64_t from = behind - std::min<uint64_t>(behind - 1, kLinesPerRead);
      const std::vector<AuditRow> rows =
          parts_.control.AuditTrail(from, static_cast<uint32_t>(behind - from));
      // Older records have been pruned.
      if (rows.empty() || rows.front().number >= behind) return absl::OkStatus();
      for (auto row = rows.rbegin(); row != rows.rend(); ++row) {
        if (row->number >= behind || row->stamped_us < since_us) continue;
        admin::AuditLine line = AuditLineOf(*row);
        if (!IsBy(line, request.actor()) || !IsVerb(line, request.verb()) ||
            !IsAboutObject(line, names))
          continue;
        if (line.has_about()) ShowSuppressedAddresses(parts_, line.mutable_about());
        bytes += line.ByteSizeLong();
        *response->add_lines() = std::move(line);
        if (static_cast<uint32_t>(response->lines_size()) < lines_max && bytes < kAuditPageBytes)
          continue;
        response->set_next_before_line(row->number);
        return absl::OkStatus();
      }
      behind = from;
    }
    return absl::OkStatus();
  }

  const AuditServiceParts parts_;
};

}  // namespace

admin::AuditLine AuditLineOf(const AuditRow& row) {
  admin::AuditLine line;
  line.set_line(row.number);
  SetTimestamp(absl::FromUnixMicros(row.stamped_us), line.mutable_time());
  line.set_actor(std::string(SaidActor(row.actor)));
  FillCaller(CallerOf(row.actor), &line);
  line.set_verb(row.verb);
  line.set_detail(row.detail);
  line.set_reason(row.reason);
  if (!row.objects.empty() && !line.mutable_about()->ParseFromString(row.objects))
    line.clear_about();
  return line;
}

std::unique_ptr<grpc::Service> MakeAuditService(const AuditServiceParts& parts) {
  return std::make_unique<AuditService>(parts);
}

}  // namespace holdfast::node
