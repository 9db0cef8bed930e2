#include "node/backup_mx/outage/notice_sender.h"

#include <utility>

#include "base/log.h"
#include "node/backup_mx/outage/outage_notice.h"
#include "node/outbound/bounce/own_mail.h"
#include "proto/command.pb.h"
#include "queue/dsn/text_lines.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kNoticeRetry = absl::Seconds(1);

// The reason of the domain's pause or fault; empty if it has neither.
std::string ObstacleOf(const PrimaryState& state, const HostedDomain& domain) {
  if (const GuardPause* const pause = state.PauseFor(domain.name)) return pause->reason;
  const PrimaryFault* const fault = state.FaultFor(domain.name);
  return fault == nullptr ? "" : fault->reason;
}

}  // namespace

void NoticeSender::Begin(Job job) {
  job_ = std::move(job);
  ++jobs_;
  contacts_.clear();
  index_ = parts_.status.Index();
  const PrimaryDomains* const primary = index_->Find(job_->primary);
  if (primary == nullptr) return;
  const OutageNotice& notice = job_->notice;
  const bool by_contact = notice.kind == OutageNotice::Kind::kExpiry;
  const std::shared_ptr<const PrimaryState> state = parts_.status.StateOf(job_->primary);
  for (const HostedDomain* domain : primary->domains) {
    // Such a domain gets its own notice when it recovers.
    if (notice.kind == OutageNotice::Kind::kRecovered && !ObstacleOf(*state, *domain).empty())
      continue;
    const bool concerned =
        notice.only.empty() ||
        notice.only.contains(NameHash(by_contact ? domain->contact : domain->name));
    if (concerned && !domain->contact.empty()) contacts_[domain->contact].domains.push_back(domain);
  }
}

std::optional<NoticeSender::Job> NoticeSender::Tick() {
  if (!job_ || parts_.clock.SinceBoot() < next_try_) return std::nullopt;
  auto one = contacts_.begin();
  for (size_t seen = 0; seen < kInFlightMax && one != contacts_.end(); ++seen) {
    if (std::exchange(one->second.in_flight, true) || Propose(one->first, one->second)) {
      ++one;
    } else {
      one = contacts_.erase(one);
    }
  }
  if (!contacts_.empty()) return std::nullopt;
  index_.reset();
  return std::exchange(job_, std::nullopt);
}

bool NoticeSender::Propose(const std::string& address, const Contact& contact) {
  const std::optional<command::Recipient> to = OwnMailRecipient(address);
  if (!to) return false;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const PolicySettings& settings = policy->settings();
  const NoticeAddressing addressing{
      job_->primary, to->address(),
      settings.mail_name.empty() ? parts_.hostname : settings.mail_name,
      queue::IsAscii(settings.postmaster_address) ? settings.postmaster_address : ""};
  std::vector<NoticeDomain> domains;
  for (const HostedDomain* domain : contact.domains) {
    domains.push_back({domain->name, parts_.status.WaitingOf(domain->name).messages,
                       parts_.status.FirstExpiry(*domain)});
  }
  OutageNotice notice = job_->notice;
  if (notice.detail.empty()) {
    notice.detail = ObstacleOf(*parts_.status.StateOf(job_->primary), *contact.domains.front());
  }
  OutageMessage message = WriteOutageNotice(notice, addressing, domains);
  const queue::QueueId id = OutageNoticeId(job_->notice, addressing);
  const absl::Time now = parts_.clock.Now();
  command::Command command;
  command.set_policy_version(policy->version());
  *command.mutable_enqueue() =
      EnqueueOwnMail({id.ToString(), message.message_id, *to, message.bytes, now,
                      policy->DestinationFor(to->destination()).retry.null_sender_expiry});
  AddressOwnMail(parts_, command.mutable_enqueue(), &message.bytes);
  UseQueueIdAsIdempotencyKey(&command);
  const GroupId group{1 + static_cast<uint32_t>(NameHash(id.text()) % parts_.queue_groups)};
  parts_.groups.Propose(group, std::move(command), BodiesOf(std::move(message.bytes)),
                        [this, address, job = jobs_](const raft::ProposeResult& result) {
                          parts_.apply.Post([this, address, job, status = result.status] {
                            if (job_ && job == jobs_) OnProposed(address, status);
                          });
                        });
  return true;
}

void NoticeSender::OnProposed(const std::string& address, const absl::Status& status) {
  if (status.ok()) {
    parts_.status.notices_queued().Increment();
    Log(LogLevel::kInfo, "outage_notice_queued", {{"primary", job_->primary}, {"to", address}});
  }
  if (status.ok() || absl::IsAlreadyExists(status) || absl::IsInvalidArgument(status)) {
    contacts_.erase(address);
    return;
  }
  contacts_[address].in_flight = false;
  next_try_ = parts_.clock.SinceBoot() + kNoticeRetry;
}

}  // namespace holdfast::node
