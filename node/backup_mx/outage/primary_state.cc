#include "node/backup_mx/outage/primary_state.h"

#include <algorithm>

#include "base/text.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "proto/outage_rows.pb.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

// 2 << 9 is above any connection limit in practice.
constexpr int64_t kRampSteps = 9;

int64_t StoredTime(absl::Time time) { return time == kNotYet ? 0 : absl::ToUnixMicros(time); }
absl::Time LoadedTime(int64_t us) { return us == 0 ? kNotYet : absl::FromUnixMicros(us); }

constexpr std::string_view kDoubtWords = "the recipient is known, so this is temporary until ";
constexpr char kDoubtTimeFormat[] = "%Y-%m-%dT%H:%M:%SZ";

absl::Time DoubtedUntil(std::string_view text) {
  const size_t at = text.rfind(kDoubtWords);
  if (at == std::string_view::npos) return kNotYet;
  const std::string written(text.substr(at + kDoubtWords.size()));
  absl::Time until;
  return absl::ParseTime(kDoubtTimeFormat, written, &until, nullptr) ? until : kNotYet;
}

}  // namespace

const GuardPause* PrimaryState::PauseFor(std::string_view domain) const {
  auto found = pauses.find("");
  if (found == pauses.end()) found = pauses.find(domain);
  return found == pauses.end() ? nullptr : &found->second;
}

const PrimaryFault* PrimaryState::FaultFor(std::string_view domain) const {
  auto found = faults.find("");
  if (found == faults.end()) found = faults.find(domain);
  return found == faults.end() ? nullptr : &found->second;
}

std::string_view PrimaryState::Word() const {
  if (paused()) return "paused";
  if (phase == PrimaryPhase::kFailing) return down() ? "down" : "unreachable";
  return phase == PrimaryPhase::kReturning ? "returning" : "up";
}

// FNV-1a.
uint64_t NameHash(std::string_view name) {
  uint64_t hash = 0xCBF29CE484222325;
  for (const char c : name) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001B3;
  return hash;
}

std::string EncodePrimaryState(const PrimaryState& state) {
  outage_rows::Primary row;
  row.set_phase(static_cast<outage_rows::Primary::Phase>(state.phase));
  row.set_stalled_since_us(StoredTime(state.stalled_since));
  row.set_down_since_us(StoredTime(state.down_since));
  row.set_returned_at_us(StoredTime(state.returned_at));
  row.set_guard_until_us(StoredTime(state.guard_until));
  row.set_ramp_from_us(StoredTime(state.ramp_from));
  row.set_retry_at_us(StoredTime(state.retry_at));
  row.set_passed(state.passed);
  for (const uint64_t hash : state.passed_domains) row.add_passed_domains(hash);
  for (const auto& [domain, pause] : state.pauses) {
    outage_rows::Pause& stored = *row.add_pauses();
    stored.set_domain(domain);
    stored.set_since_us(StoredTime(pause.since));
    stored.set_until_us(StoredTime(pause.until));
    stored.set_reason(pause.reason);
  }
  row.set_last_error(state.last_error);
  row.set_told_down(state.told_down);
  for (const uint64_t hash : state.told_paused) row.add_told_paused(hash);
  for (const uint64_t hash : state.told_expiry) row.add_told_expiry(hash);
  for (const OutageNotice& notice : state.notices) {
    outage_rows::Notice& stored = *row.add_notices();
    stored.set_kind(static_cast<outage_rows::Notice::Kind>(notice.kind));
    stored.set_at_us(StoredTime(notice.at));
    stored.set_since_us(StoredTime(notice.since));
    for (const uint64_t hash : notice.only) stored.add_only(hash);
    stored.set_detail(notice.detail);
  }
  for (const auto& [domain, fault] : state.faults) {
    outage_rows::Fault& stored = *row.add_faults();
    stored.set_domain(domain);
    stored.set_since_us(StoredTime(fault.since));
    stored.set_reason(fault.reason);
    stored.set_sender(fault.sender);
  }
  for (const auto& [domain, until] : state.refuted) {
    outage_rows::Refutation& stored = *row.add_refuted();
    stored.set_domain(domain);
    stored.set_until_us(StoredTime(until));
  }
  if (state.offers_at != kNotYet) {
    row.mutable_offers()->set_at_us(StoredTime(state.offers_at));
    row.mutable_offers()->set_message_bytes_max(state.offers.message_bytes_max);
    row.mutable_offers()->set_smtputf8(state.offers.smtputf8);
  }
  return row.SerializeAsString();
}

std::optional<PrimaryState> DecodePrimaryState(const std::string& bytes) {
  outage_rows::Primary row;
  if (!row.ParseFromString(bytes) || !outage_rows::Primary::Phase_IsValid(row.phase())) {
    return std::nullopt;
  }
  PrimaryState state;
  state.phase = static_cast<PrimaryPhase>(row.phase());
  state.stalled_since = LoadedTime(row.stalled_since_us());
  state.down_since = LoadedTime(row.down_since_us());
  state.returned_at = LoadedTime(row.returned_at_us());
  state.guard_until = LoadedTime(row.guard_until_us());
  state.ramp_from = LoadedTime(row.ramp_from_us());
  state.retry_at = LoadedTime(row.retry_at_us());
  state.passed = row.passed();
  state.passed_domains.insert(row.passed_domains().begin(), row.passed_domains().end());
  for (const outage_rows::Pause& pause : row.pauses()) {
    state.pauses[pause.domain()] = {LoadedTime(pause.since_us()), LoadedTime(pause.until_us()),
                                    pause.reason()};
  }
  state.last_error = row.last_error();
  state.told_down = row.told_down();
  state.told_paused.insert(row.told_paused().begin(), row.told_paused().end());
  state.told_expiry.insert(row.told_expiry().begin(), row.told_expiry().end());
  for (const outage_rows::Notice& stored : row.notices()) {
    if (!outage_rows::Notice::Kind_IsValid(stored.kind())) continue;
    OutageNotice& notice = state.notices.emplace_back();
    notice.kind = static_cast<OutageNotice::Kind>(stored.kind());
    notice.at = LoadedTime(stored.at_us());
    notice.since = LoadedTime(stored.since_us());
    notice.only.insert(stored.only().begin(), stored.only().end());
    notice.detail = stored.detail();
  }
  for (const outage_rows::Fault& fault : row.faults()) {
    state.faults[fault.domain()] = {LoadedTime(fault.since_us()), fault.reason(), fault.sender()};
  }
  for (const outage_rows::Refutation& one : row.refuted()) {
    state.refuted[one.domain()] = LoadedTime(one.until_us());
  }
  if (row.has_offers()) state.offers = {row.offers().message_bytes_max(), row.offers().smtputf8()};
  state.offers_at = LoadedTime(row.offers().at_us());
  return state;
}

std::string_view WithoutRemark(std::string_view text) {
  const bool has_remark = text.ends_with(kGuardRemark) || DoubtedUntil(text) != kNotYet;
  return has_remark ? text.substr(0, text.rfind(" / ")) : text;
}

PrimaryDeferral ClassifyDeferral(smtp::ReplyFacts reply, smtp::ReplyRules rules,
                                 std::string_view rule, int64_t final_after_us) {
  bool guarded = rule == RuleName(OutcomeRule::kPrimaryReturning);
  absl::Time until = rule == RuleName(OutcomeRule::kKnownRecipient)
                         ? absl::FromUnixMicros(final_after_us)
                         : kNotYet;
  // A remote cannot imitate a remark with a temporary reply of its own.
  if (rule.empty() && (reply.code == 0 || reply.code >= 500)) {
    guarded = reply.text.ends_with(kGuardRemark);
    until = DoubtedUntil(reply.text);
  }
  if (reply.code == 0) return {guarded ? DeferralKind::kRefused : DeferralKind::kUnreachable};
  if (reply.code == smtp::kServiceClosing) return {DeferralKind::kUnreachable};
  reply.text = WithoutRemark(reply.text);
  reply.configured = true;
  const smtp::ReplyMeaning meaning = smtp::ClassifyReply(reply, rules);
  const smtp::ReplyCause cause = meaning.cause;
  if (guarded) return {DeferralKind::kRefused, cause};
  if (until != kNotYet) return {DeferralKind::kDoubted, cause, until};
  // A 5yz about SPF is deferred only if the sender passed here.
  if (IsConfigurationFault(meaning, reply.code >= 500)) return {DeferralKind::kRelay, cause};
  if (cause == smtp::ReplyCause::kServer) return {DeferralKind::kBroken, cause};
  const bool is_narrow = IsOrdinaryRefusal(cause) || cause == smtp::ReplyCause::kMailboxDisabled;
  return {is_narrow ? DeferralKind::kMailbox : DeferralKind::kOther, cause};
}

bool IsPrimaryTrusted(const PrimaryState& state, std::string_view domain, absl::Time failed_at) {
  // The last condition is an outage that the leader has not recorded yet.
  if (state.phase == PrimaryPhase::kFailing || state.PauseFor(domain) != nullptr ||
      failed_at > state.returned_at) {
    return false;
  }
  return state.phase == PrimaryPhase::kUp ||
         (state.passed && state.passed_domains.contains(NameHash(domain)));
}

bool IsRefusalFinal(const PrimaryState& state, std::string_view domain,
                    const RefusalEvidence& evidence) {
  if (!IsPrimaryTrusted(state, domain, evidence.failed_at)) return false;
  // A deferral after the last guard makes the leader start another, which has yet to arrive here.
  if (state.phase == PrimaryPhase::kUp) {
    return evidence.refused_at <= state.guard_until + kGuardSlack;
  }
  return evidence.refused_at != kNotYet && evidence.started >= state.returned_at;
}

std::optional<uint32_t> RampConnections(absl::Time from, absl::Time now, absl::Duration interval) {
  if (now >= from + kRampSteps * interval) return std::nullopt;
  return kRampFirstConnections << std::max<int64_t>((now - from) / interval, 0);
}

}  // namespace holdfast::node
