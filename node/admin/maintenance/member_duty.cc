#include "node/admin/maintenance/member_duty.h"

#include <chrono>
#include <cstdio>
#include <memory>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/utf8.h"
#include "node/admin/maintenance/installed_program.h"
#include "node/admin/maintenance/member_file.h"
#include "node/admin/maintenance/member_records.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "node/common/peer_reach.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "node/config/saved_settings.h"
#include "node/replication/control/control_state.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kReportTimeout = absl::Seconds(2);
constexpr absl::Duration kReportRetry = absl::Seconds(5);
constexpr absl::Duration kFirstReportTimeout = absl::Seconds(10);
constexpr absl::Duration kTrialRetry = absl::Seconds(20);

std::string OwnNodeFile(const MaintenanceParts& parts) {
  return parts.config_file.empty() ? "" : ReadConfigFile(parts.config_file).text;
}

absl::Status CommitUpkeep(const MaintenanceParts& parts, const RecordEdit& edit) {
  return parts.record_store.Change({edit}, {"holdfastd", std::string(kUpkeepVerb), "", ""},
                                   parts.clock.Now() + kReportTimeout);
}

std::string OwnReportName(const MaintenanceParts& parts) {
  return format("{}{}", kReportPrefix, parts.self.value());
}

absl::Status PublishReport(const MaintenanceParts& parts, const admin::MemberReport& report) {
  RecordEdit edit = parts.record_store.EditOf(kMemberKind, OwnReportName(parts));
  edit.open = report.SerializeAsString();
  const std::shared_ptr<const RecordSnapshot> records = parts.record_store.Current();
  const RecordRow* const row = records->Find(edit.kind, edit.name);
  if (row != nullptr && RecordStore::OpenPart(*row) == edit.open) return absl::OkStatus();
  return CommitUpkeep(parts, edit);
}

class MemberDuty {
 public:
  MemberDuty(const MaintenanceParts& parts, TrialRestart restart)
      : parts_(parts), restart_(std::move(restart)) {}

  void Pass(const DutyPass& pass) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    if (restarting_ || !IsActive(*records)) return;
    if (!StoreFirstServices().ok()) return;  // The next pass tries again.
    const admin::MemberSettings wanted =
        StoredSettingsOf(*parts_.record_store.Current(), parts_.self.value());
    DescribeMember(parts_, &report_);
    Follow(wanted);
    if (restarting_) return;
    if (wanted.has_services() && wanted.revision() <= report_.revision() && report_.error().empty())
      UpdateCopy();
    ReportClosedPorts(wanted);
    Answer(MemberRecord<admin::MemberSetRequest>(*records, kCheckRecord));
    if (!PublishReport(parts_, report_).ok()) pass.RunAgainIn(kReportRetry);
  }

 private:
  // Until there are settings, only a replacement needs the reports, and that requires TLS.
  bool IsActive(const RecordSnapshot& records) const {
    const bool has_tls = parts_.settings.cluster && parts_.settings.cluster->tls;
    return parts_.has_started && parts_.has_started() && !parts_.health.removed() &&
           parts_.level.HasMinimum() &&
           (has_tls || !records.All(kMemberKind).empty() || ReadServicesCopy(parts_.config_file));
  }

  // The edit fails if this node's records are behind, so the copy never replaces stored services.
  absl::Status StoreFirstServices() {
    const uint64_t self = parts_.self.value();
    RecordEdit edit =
        parts_.record_store.EditOf(kMemberKind, format("{}{}", kSettingsPrefix, self));
    const auto first =
        WithFirstServices(parts_, StoredSettingsOf(*parts_.record_store.Current(), self));
    if (!first) return absl::OkStatus();
    edit.open = first->SerializeAsString();
    HOLDFAST_RETURN_IF_ERROR(CommitUpkeep(parts_, edit));
    // In this order, so that every start has them.
    const std::string& data_dir = parts_.settings.data_dir;
    HOLDFAST_RETURN_IF_ERROR(SaveMemberSettings(data_dir, *first));
    std::remove((data_dir + kPendingServicesFile).c_str());
    return absl::OkStatus();
  }

  void UpdateCopy() {
    const absl::Status status = UpdateServicesCopy(parts_.config_file, report_.running());
    if (std::exchange(copy_status_, status) != status && !status.ok())
      Log(LogLevel::kWarn, "services_copy_failed", {{"reason", Message(status)}});
  }

  // After the node file was corrected, the port stays closed until the next start.
  void ReportClosedPorts(const admin::MemberSettings& wanted) {
    const std::string text = ClosedPortsText(report_.file(), wanted);
    if (!text.empty() || IsInEffect(wanted)) parts_.health.Report({Problem::kPortClosed, "", text});
  }

  bool IsInEffect(const admin::MemberSettings& settings) const {
    return MemberFieldsOf(WithMemberSettings(report_.file(), settings)) ==
           MemberFieldsOf(report_.running());
  }

  absl::Status CheckOwn(const admin::MemberSettings& settings) const {
    if (IsInEffect(settings)) return absl::OkStatus();
    const auto next = ReadNodeConfig(WithMemberSettings(OwnNodeFile(parts_), settings));
    if (!next.ok()) return absl::InvalidArgumentError(next.problems.front().text);
    HOLDFAST_RETURN_IF_ERROR(CheckListenAddresses(next.settings, &parts_.settings));
    return report_.unsupervised() ? absl::OkStatus() : CheckSupervised();
  }

  absl::Status CheckOther(const admin::MemberSettings& settings) const {
    const std::string& address = settings.peer_address();
    if (address.empty() || address == parts_.room.AddressOf(NodeId(settings.node_id())))
      return absl::OkStatus();
    HOLDFAST_RETURN_IF_ERROR(parts_.room.CheckAddress(address));
    return Annotate(ConnectToPeer(address).status(), "cannot connect to " + address);
  }

  void Answer(const admin::MemberSetRequest& check) {
    if (check.settings().empty() || check.settings(0).revision() == report_.checked_revision())
      return;
    absl::Status status;
    for (const admin::MemberSettings& one : check.settings()) {
      status.Update(one.node_id() == parts_.self.value() ? CheckOwn(one) : CheckOther(one));
    }
    report_.set_checked_revision(check.settings(0).revision());
    report_.set_check_error(MendUtf8(Message(status)));
  }

  void Conclude(uint64_t revision, const absl::Status& status) {
    report_.set_revision(revision);
    report_.set_error(MendUtf8(Message(status)));
    report_.clear_waiting();
    DescribeMember(parts_, &report_);  // The saved settings may have changed.
  }

  // After a crash, the records may be older than the saved settings for a moment.
  void Follow(const admin::MemberSettings& wanted) {
    const uint64_t revision = wanted.revision();
    if (revision <= report_.revision()) return;
    const admin::MemberFile saved = ReadMemberFile(parts_.settings.data_dir);
    if (revision <= saved.settings().revision())
      return Conclude(saved.settings().revision(), absl::OkStatus());
    if (IsInEffect(wanted))
      return Conclude(revision, SaveMemberSettings(parts_.settings.data_dir, wanted));
    if (saved.tried_revision() == revision) {
      return Conclude(revision,
                      absl::AbortedError("it could not start with the change, and has returned to "
                                         "its previous settings; see its log"));
    }
    if (parts_.clock.SinceBoot() < next_trial_) return;
    if (const absl::Status valid = CheckOwn(wanted); !valid.ok()) return Conclude(revision, valid);
    if (report_.unsupervised())
      return Conclude(revision, SaveMemberSettings(parts_.settings.data_dir, wanted));
    const absl::Status restarted = restart_(wanted);
    restarting_ = restarted.ok();
    report_.set_waiting(MendUtf8(Message(restarted)));
    next_trial_ = parts_.clock.SinceBoot() + kTrialRetry;
  }

  const MaintenanceParts& parts_;
  const TrialRestart restart_;
  admin::MemberReport report_;
  absl::Duration next_trial_ = -absl::InfiniteDuration();
  absl::Status copy_status_;
  bool restarting_ = false;
};

}  // namespace

void AddMemberDuty(const MaintenanceParts& parts, TrialRestart restart) {
  parts.duties.Add({.name = "member_settings",
                    .context = parts.member_context,
                    .interval = absl::Seconds(1),
                    .pass = std::bind_front(&MemberDuty::Pass, std::make_shared<MemberDuty>(
                                                                   parts, std::move(restart)))});
}

absl::Status ReportChangedNodeFile(const MaintenanceParts& parts,
                                   const std::function<bool()>& give_up) {
  const absl::Duration until = parts.clock.SinceBoot() + kFirstReportTimeout;
  while (parts.clock.SinceBoot() < until && !parts.health.removed()) {
    if (give_up()) return absl::CancelledError("stopped while it waited for the cluster");
    auto report =
        MemberRecord<admin::MemberReport>(*parts.record_store.Current(), OwnReportName(parts));
    if (report.node_id() == 0) break;
    const std::string reported = report.file();
    DescribeMember(parts, &report);
    if (report.file() == reported || PublishReport(parts, report).ok()) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));  // The control group may elect.
  }
  return absl::OkStatus();
}

std::optional<admin::MemberSettings> WithFirstServices(const MaintenanceParts& parts,
                                                       admin::MemberSettings stored) {
  if (!FileExists(parts.settings.data_dir + kPendingServicesFile) &&
      (stored.has_services() || !ReadServicesCopy(parts.config_file)))
    return std::nullopt;
  stored.set_node_id(parts.self.value());
  stored.set_revision(stored.revision() + 1);
  stored.set_services(SavedSettingsOf(OwnNodeFile(parts), parts.config_file).services());
  return stored;
}

void DescribeMember(const MaintenanceParts& parts, admin::MemberReport* report) {
  report->set_node_id(parts.self.value());
  report->set_store_only(parts.settings.store_only);
  report->set_file(NodeFieldsText(MemberFieldsOf(OwnNodeFile(parts))));
  report->set_running(NodeFieldsText(MemberFieldsOf(parts.config_text)));
  report->set_unsupervised(!CheckSupervised().ok());
  report->clear_next();
  if (!report->unsupervised()) return;
  const admin::MemberSettings saved = ReadMemberFile(parts.settings.data_dir).settings();
  const std::string next = WithMemberSettings(report->file(), saved);
  if (saved.revision() != 0 && next != report->running()) report->set_next(next);
}

}  // namespace holdfast::node
