#include "node/backup_mx/outage/notice_sender.h"

#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "node/backup_mx/outage/outage_notice.h"
#include "proto/command.pb.h"
#include "queue/dsn/text_lines.h"
#include "queue/state/command_codec.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kNoticeRetry = absl::Seconds(1);

// A locally generated message from the null sender, which never causes a DSN.
void SetNoticeEnvelope(const OutageMessage& message, const std::string& address,
                       const std::string& destination, command::Envelope* envelope) {
  command::Recipient& recipient = *envelope->add_recipients();
  recipient.set_address(address);
  recipient.set_destination(destination);
  recipient.set_notify(command::NOTIFY_NEVER);
  envelope->set_is_notice(true);
  envelope->set_message_id(message.message_id);
  envelope->set_content_bytes(message.bytes.size());
  envelope->set_header_bytes(message.header_bytes);
  if (queue::IsAscii(message.bytes)) return;
  envelope->set_has_8bit(true);
  envelope->set_body_kind(command::BODY_8BITMIME);
  envelope->set_smtputf8(true);
  envelope->set_utf8_headers(true);
}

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
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const smtp::PathResult to = smtp::ParseMailbox(address, rules);
  if (!to.path || to.path->domain_key.empty()) return false;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const PolicySettings& settings = policy->settings();
  const NoticeAddressing addressing{
      job_->primary, smtp::AsciiMailbox(*to.path).value_or(address),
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
  command::Enqueue& enqueue = *command.mutable_enqueue();
  enqueue.set_queue_id(id.ToString());
  enqueue.set_accepted_us(absl::ToUnixMicros(now));
  enqueue.set_due_us(enqueue.accepted_us());
  enqueue.set_expires_us(absl::ToUnixMicros(
      now + policy->DestinationFor(to.path->domain_key).retry.null_sender_expiry));
  enqueue.set_body_count(1);
  SetNoticeEnvelope(message, addressing.contact, to.path->domain_key, enqueue.mutable_envelope());
  absl::StatusOr<std::string> bytes = queue::EncodeCommand(std::move(command));
  HOLDFAST_CHECK(bytes.ok()) << bytes.status();
  const GroupId group{1 + static_cast<uint32_t>(NameHash(id.text()) % parts_.queue_groups)};
  parts_.groups.Propose(
      group, {*std::move(bytes), {std::make_shared<const std::string>(std::move(message.bytes))}},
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
