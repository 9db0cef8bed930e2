// The calls of Mailings that change nothing.
#include <absl/strings/escaping.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/bulk/mailing/mailing_store.h"
#include "node/bulk/mailing/mailing_views.h"
#include "node/bulk/mailing/mailings.h"
#include "node/config/config_values.h"
#include "node/config/stream_settings.h"
#include "node/replication/control/pauses.h"
#include "node/security/auth/users.h"
#include "queue/state/subqueue_rows.h"
#include "smtp/protocol/reply_summary.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kListedMailingsDefault = 50;
constexpr uint32_t kListedMailingsMax = 1000;
constexpr uint32_t kListedFailuresDefault = 1000;
constexpr uint32_t kListedFailuresMax = 10'000;
constexpr size_t kRecentMailingsMax = 6;
constexpr absl::Duration kRecentMailingsAge = absl::Hours(7 * 24);

// The keys that sort last, each of which ends with a mailing's id.
class GreatestMailingKeys {
 public:
  explicit GreatestMailingKeys(size_t count_max) : count_max_(count_max) {}

  void Add(std::string key) {
    keys_.insert(std::move(key));
    if (keys_.size() > count_max_) keys_.erase(std::prev(keys_.end()));
  }
  const std::set<std::string, std::greater<>>& keys() const { return keys_; }
  static queue::QueueId IdIn(const std::string& key) {
    return queue::QueueId::Parse(key.substr(key.size() - queue::QueueId::kSize)).value();
  }

 private:
  const size_t count_max_;
  std::set<std::string, std::greater<>> keys_;
};

std::string MailingListKey(int64_t time_us, const std::string& id) {
  return format("{:016x}{}", time_us, id);
}

// Visits each mailing once, in its home group. A campaign stands for its parts.
absl::Status VisitMailings(
    const MailingRows& rows,
    const std::function<void(const queue::TablesReader&, const queue::QueueId&,
                             const command::MailingDefinition&)>& visit) {
  constexpr size_t kPageRows = 200;
  const auto groups = static_cast<uint32_t>(rows.all().size());
  for (uint32_t number = 1; number <= groups; ++number) {
    const GroupId group(number);
    std::optional<queue::QueueId> last;
    for (size_t read = kPageRows; read == kPageRows;) {
      HOLDFAST_ASSIGN_OR_RETURN(const std::vector<queue::rows::MailingRow> page,
                                queue::ListMailings(rows.Of(group), last, kPageRows));
      read = page.size();
      for (const queue::rows::MailingRow& row : page) {
        last = queue::QueueId::Parse(row.definition().id());
        if (!last) return absl::DataLossError("a mailing's row has an invalid id");
        if (!row.definition().envelope().mailing().empty()) continue;
        if (queue::HomeGroup(*last, groups) == group)
          visit(rows.Of(group), *last, row.definition());
      }
    }
  }
  return absl::OkStatus();
}

// `for_user`: the reader is no administrator, and other users' mail may have caused a pause.
admin::Mailing DetailsOfMailing(const MailingParts& parts, const queue::MailingStatus& status,
                                bool for_user,
                                const std::optional<MailingOutlook>& outlook = std::nullopt) {
  const command::Envelope& envelope = status.definition.envelope();
  const absl::Time now = parts.clock.Now();
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  MailingRestraints restraints;
  restraints.outlook = outlook;
  const StreamSettings* const stream = FindStream(policy->settings(), envelope.stream());
  if (stream != nullptr && stream->message_rate) {
    restraints.stream_rate = format("{} messages in {}", stream->message_rate->count,
                                    DurationText(stream->message_rate->per));
  }
  if (const std::shared_ptr<const Pauses> pauses = ReadPauses(*parts.records.Current())) {
    restraints.pause_of = [&, pauses](const std::string& destination) -> std::string {
      std::vector<const Pause*> found =
          pauses->OfMailer({envelope.sender(), envelope.auth_user(), queue::SubqueueOf(envelope)},
                           destination, policy.get());
      found.push_back(pauses->HoldingAt(PausedKind::kDestination, destination, now));
      for (const Pause* const pause : found) {
        if (pause == nullptr || !pause->Holds(now)) continue;
        return format("delivery is paused until {}: {}",
                      pause->is_tested() ? "a trial succeeds"
                                         : absl::FormatTime("%Y-%m-%d %H:%M:%SZ", pause->until,
                                                            absl::UTCTimeZone()),
                      for_user ? smtp::PublicReason(pause->reason, policy->settings().reply_rules)
                               : pause->reason);
      }
      return "";
    };
  }
  admin::Mailing details = MailingDetails(status, restraints, now);
  const std::optional<record::User> user = FindUser(*parts.records.Current(), envelope.auth_user());
  if (user && user->stopped() && status.stats.unexpanded() > 0 && details.state() == "sending") {
    details.clear_waiting_reasons();
    details.add_waiting_reasons(format("the user {} is paused", envelope.auth_user()));
  }
  return details;
}

// Finds a mailing for reading, and notes the groups whose rows may be out of date.
absl::StatusOr<queue::MailingStatus> FindCurrentMailing(
    const MailingStore& store, const MailingCaller& caller, const queue::QueueId& id,
    google::protobuf::RepeatedPtrField<admin::MailingLateGroup>* late_groups) {
  const std::vector<LateGroup> late = store.TryCatchUp(caller.deadline);
  AddLateGroups(late, late_groups);
  absl::StatusOr<queue::MailingStatus> status = store.Find(caller, id);
  if (!absl::IsNotFound(status.status()) || late.empty()) return status;
  // Only current rows show that it does not exist.
  HOLDFAST_RETURN_IF_ERROR(store.CatchUp({store.GroupOf(id)}, caller.deadline));
  return store.Find(caller, id);
}

}  // namespace

absl::Status Mailings::Get(const MailingCaller& caller, const admin::GetMailingRequest& request,
                           admin::MailingResponse* response) const {
  std::string name = request.id();
  if (name.empty() && !request.idempotency_key().empty()) {
    name = IdOf(caller.user.value_or(UserName(request.user())), request.idempotency_key());
  }
  HOLDFAST_ASSIGN_OR_RETURN(const queue::QueueId id, ParseMailingId(name));
  HOLDFAST_ASSIGN_OR_RETURN(
      const queue::MailingStatus status,
      FindCurrentMailing(*store_, caller, id, response->mutable_late_groups()));
  admin::Mailing& mailing = *response->mutable_mailing();
  const bool for_user = caller.user.has_value();
  mailing = DetailsOfMailing(*parts_, store_->WithCampaignPause(status), for_user);
  const bool is_sending = mailing.state() == "sending" && mailing.counts().waiting() > 0;
  if (is_sending && std::cmp_equal(response->late_groups_size(), parts_->queue_groups)) {
    mailing.clear_waiting_reasons();
    mailing.add_waiting_reasons(
        "this node reaches no leader, and without a quorum no mail is sent; see `holdfast "
        "overview`");
  } else if (is_sending && !request.id().empty() && parts_->estimate) {
    if (const std::optional<MailingOutlook> outlook = parts_->estimate(status)) {
      mailing = DetailsOfMailing(*parts_, store_->WithCampaignPause(status), for_user, outlook);
      *mailing.mutable_estimate() = outlook->estimate;
    }
  }
  return absl::OkStatus();
}

absl::Status Mailings::List(const MailingCaller& caller, const admin::ListMailingsRequest& request,
                            admin::ListMailingsResponse* response) const {
  const uint32_t limit =
      request.limit() == 0 ? kListedMailingsDefault : std::min(request.limit(), kListedMailingsMax);
  std::optional<std::string> owner = caller.user;
  if (!owner && !request.user().empty()) {
    owner = UserName(request.user());
    if (owner->empty()) return absl::InvalidArgumentError("user: the name is not valid");
  }
  AddLateGroups(store_->TryCatchUp(caller.deadline), response->mutable_late_groups());
  const MailingRows rows(*parts_);
  GreatestMailingKeys newest(limit + 1);
  HOLDFAST_RETURN_IF_ERROR(
      VisitMailings(rows, [&](const queue::TablesReader&, const queue::QueueId&,
                              const command::MailingDefinition& one) {
        if (owner && *owner != one.envelope().auth_user()) return;
        if (!store_->IsVisible(caller, one)) return;
        std::string key = MailingListKey(one.created_us(), one.id());
        if (request.after().empty() || key < request.after()) newest.Add(std::move(key));
      }));
  uint32_t taken = 0;
  for (const std::string& key : newest.keys()) {
    const absl::StatusOr<queue::MailingStatus> status =
        queue::ReadMailingStatus(rows.all(), GreatestMailingKeys::IdIn(key));
    if (status.ok()) *response->add_mailings() = MailingSummary(*status, parts_->clock.Now());
    if (!absl::IsNotFound(status.status())) HOLDFAST_RETURN_IF_ERROR(status.status());
    if (++taken < limit) continue;
    if (newest.keys().size() > limit) response->set_next(key);
    break;
  }
  return absl::OkStatus();
}

absl::Status Mailings::Failures(const MailingCaller& caller,
                                const admin::ListMailingFailuresRequest& request,
                                admin::ListMailingFailuresResponse* response) const {
  const uint32_t limit =
      request.limit() == 0 ? kListedFailuresDefault : std::min(request.limit(), kListedFailuresMax);
  std::string token;
  if (!absl::WebSafeBase64Unescape(request.after(), &token)) {
    return absl::InvalidArgumentError("after: expected `next` of an earlier response");
  }
  HOLDFAST_ASSIGN_OR_RETURN(const queue::QueueId id, ParseMailingId(request.id()));
  HOLDFAST_RETURN_IF_ERROR(
      FindCurrentMailing(*store_, caller, id, response->mutable_late_groups()).status());
  HOLDFAST_ASSIGN_OR_RETURN(
      const queue::FailurePage page,
      queue::ListFailures(MailingRows(*parts_).all(), id, limit, token, request.removed()));
  for (const queue::rows::FailureRow& row : page.failures) {
    if (row.end() == queue::rows::RecipientRow::REMOVED && !request.removed()) continue;
    *response->add_failures() = MailingFailureOf(row);
  }
  response->set_next(absl::WebSafeBase64Escape(page.next_page_token));
  return absl::OkStatus();
}

void Mailings::Recent(google::protobuf::RepeatedPtrField<admin::Mailing>* mailings) const {
  const MailingRows rows(*parts_);
  const int64_t oldest_us = absl::ToUnixMicros(parts_->clock.Now() - kRecentMailingsAge);
  GreatestMailingKeys first(kRecentMailingsMax);
  const auto rank = [&](const queue::TablesReader& home, const queue::QueueId& id,
                        const command::MailingDefinition& one) {
    const absl::StatusOr<command::MailingState> state = queue::ReadMailingState(home, id);
    if (!state.ok()) return;
    const bool is_open = state->phase() == command::MailingState::PAUSED ||
                         (state->batches() > 0 && state->finished_us() == 0);
    // Drafts are left out, also cancelled ones.
    if (state->batches() == 0 && !queue::IsCampaign(id)) return;
    if (!is_open && std::max(one.created_us(), state->finished_us()) < oldest_us) return;
    first.Add(format("{:d}{}", is_open, MailingListKey(one.created_us(), one.id())));
  };
  (void)VisitMailings(rows, rank);  // The overview itself reports rows that cannot be read.
  for (const std::string& key : first.keys()) {
    const absl::StatusOr<queue::MailingStatus> status =
        queue::ReadMailingStatus(rows.all(), GreatestMailingKeys::IdIn(key));
    if (status.ok()) *mailings->Add() = DetailsOfMailing(*parts_, *status, /*for_user=*/false);
  }
}

}  // namespace holdfast::node
