#include "node/backup_mx/kept/digest.h"

#include <algorithm>
#include <map>
#include <utility>

#include "node/backup_mx/kept/digest_mail.h"
#include "node/config/sender_key.h"

namespace holdfast::node {
namespace {

// A digest that is overdue by this much was scheduled for mail that has been recovered since.
constexpr absl::Duration kDigestOverdueMax = absl::Hours(1);
// With less time left, the mail is better reported after it has failed.
constexpr absl::Duration kWarningLeadMin = absl::Seconds(2);

bool NeedsDigest(const command::DigestState& last, const DigestAudience& audience) {
  const command::LossCounts& losses = audience.losses;
  return IsNewSince(last, audience.marks) || audience.counts.expiring > 0 ||
         audience.counts.mailbox_full > 0 || audience.counts.quarantined > last.quarantined() ||
         losses.evicted() > last.losses().evicted() || losses.unkept() > last.losses().unkept() ||
         losses.mailing_failures() > last.losses().mailing_failures();
}

// Whether mail would expire before, or shortly after, a digest that waits for `delay`.
bool IsDigestUrgent(const DigestInput& input, const DigestAudience& audience,
                    absl::Duration delay) {
  return std::ranges::any_of(audience.domains, [&](const std::string& name) {
    const absl::Duration left = input.survey.domains().at(name).first_expiry - input.now;
    return left > kWarningLeadMin && left < 2 * delay &&
           !input.is_unreachable(*input.survey.options().policy->Hosted(name));
  });
}

// Marks never go back, although this node's rows may be older than the previous leader's.
void CoverAudience(const DigestAudience& audience, size_t groups, command::DigestState* state) {
  state->mutable_sequences()->Resize(static_cast<int>(groups), 0);
  for (const auto& [group, sequence] : audience.marks.sequences) {
    const auto index = static_cast<int>(group);
    state->set_sequences(index, std::max(state->sequences(index), sequence));
  }
  state->set_quarantined(audience.counts.quarantined);
  state->set_quarantined_us(std::max(state->quarantined_us(), audience.marks.quarantined_us));
  command::LossCounts& losses = *state->mutable_losses();
  losses.set_evicted(std::max(losses.evicted(), audience.losses.evicted()));
  losses.set_unkept(std::max(losses.unkept(), audience.losses.unkept()));
  losses.set_mailing_failures(
      std::max(losses.mailing_failures(), audience.losses.mailing_failures()));
}

}  // namespace

std::vector<DigestAudience> DigestAudiences(const MailSurvey& survey) {
  const PolicySnapshot& policy = *survey.options().policy;
  DigestAudience postmaster{"", {}, survey.totals(), survey.marks(), {}};
  postmaster.losses.set_evicted(survey.totals().evicted);
  postmaster.losses.set_unkept(survey.totals().unkept);
  postmaster.losses.set_mailing_failures(survey.totals().mailing_failures);
  std::map<std::string, DigestAudience> contacts;
  for (const auto& [name, found] : survey.domains()) {
    postmaster.domains.push_back(name);
    const HostedDomain* const hosted = policy.Hosted(name);
    if (hosted == nullptr || hosted->contact.empty()) continue;
    DigestAudience& audience = contacts[hosted->contact];
    audience.contact = hosted->contact;
    audience.domains.push_back(name);
    audience.counts += found.counts;
    audience.marks.Add(found.marks);
  }
  std::vector<DigestAudience> audiences;
  for (auto& [contact, audience] : contacts) {
    if (SenderKey(contact) == SenderKey(policy.settings().postmaster_address)) continue;
    audiences.push_back(std::move(audience));
  }
  audiences.push_back(std::move(postmaster));
  return audiences;
}

bool IsNewSince(const command::DigestState& last, const DigestMarks& marks) {
  const auto is_new = [&last](const auto& mark) {
    const auto group = static_cast<int>(mark.first);
    return group >= last.sequences_size() || mark.second > last.sequences(group);
  };
  return marks.quarantined_us > last.quarantined_us() ||
         std::any_of(marks.sequences.begin(), marks.sequences.end(), is_new);
}

std::optional<DigestProposal> NextDigest(const DigestInput& input, const DigestAudience& audience) {
  const DeadLetterSettings& settings = input.survey.options().policy->settings().dead_letters;
  const auto last = queue::ReadDigestState(*input.groups.front(), audience.contact);
  if (!last.ok() || !NeedsDigest(*last, audience)) return std::nullopt;
  const absl::Time created = absl::FromUnixMicros(last->created_us());
  // A digest that a wrong clock has dated ahead must not hold up the next ones.
  const bool has_last = last->created_us() != 0 && created < input.now + absl::Hours(1);
  const absl::Time allowed = has_last ? created + settings.digest_interval : absl::InfinitePast();
  const absl::Time due = std::max(allowed, absl::FromUnixMicros(last->due_us()));
  // A shortened `digest_delay` also applies to a digest that is scheduled already.
  const int64_t latest_us = absl::ToUnixMicros(input.now + settings.digest_delay);
  const bool is_scheduled =
      last->due_us() != 0 && last->due_us() <= latest_us && input.now < due + kDigestOverdueMax;
  const bool creates =
      (is_scheduled && input.now >= due) ||
      (input.now >= allowed && IsDigestUrgent(input, audience, settings.digest_delay));
  if (is_scheduled && !creates) return std::nullopt;

  DigestProposal proposal;
  command::Digest& digest = *proposal.command.mutable_kept_copies()->mutable_digest();
  digest.set_contact(audience.contact);
  command::DigestState& state = *digest.mutable_state();
  state = *last;
  state.set_version(last->version() + 1);
  state.set_due_us(creates ? 0 : latest_us);
  if (!creates) return proposal;
  state.set_created_us(absl::ToUnixMicros(input.now));
  CoverAudience(audience, input.groups.size(), &state);
  digest.set_queue_id(input.next_queue_id());
  digest.set_summary(audience.counts.ToString());
  proposal.body = AddDigestMail(input, audience, *last, &digest);
  if (proposal.body.empty()) {
    // Only the event is written, so the mail is still new once there is an address.
    *state.mutable_sequences() = last->sequences();
    state.set_quarantined_us(last->quarantined_us());
  }
  return proposal;
}

}  // namespace holdfast::node
