#include "smtp/server/future_release.h"

#include "base/text.h"

namespace holdfast::smtp {

std::string FutureReleaseKeyword(const ReleaseOffer& offer) {
  return format(
      "FUTURERELEASE {} {}", absl::ToInt64Seconds(offer.hold_max),
      absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", offer.now + offer.hold_max, absl::UTCTimeZone()));
}

std::optional<Reply> ReadFutureRelease(AdmissionPolicy& policy, const ClientFacts& client,
                                       MailCommand& mail) {
  const MailParameters& parameters = mail.parameters;
  if (!parameters.hold_for_seconds && !parameters.hold_until) return std::nullopt;
  const std::optional<ReleaseOffer> offer = policy.OfferFutureRelease(client);
  if (!offer) return Reply(555, {5, 5, 4}, "Parameter not recognized or not implemented");
  absl::Time release = offer->now + absl::Seconds(parameters.hold_for_seconds.value_or(0));
  if (parameters.hold_until) {
    std::string error;
    // Abseil also reads "infinite-past" and "infinite-future"; the latter is too late.
    if (!absl::ParseTime(absl::RFC3339_full, *parameters.hold_until, &release, &error) ||
        release == absl::InfinitePast()) {
      return Reply(501, {5, 5, 4}, "Bad value of HOLDUNTIL; expected a time as in RFC 3339");
    }
  }
  if (release > offer->now + offer->hold_max) {
    return Reply(501, {5, 5, 4},
                 format("The release time is more than {} seconds ahead",
                        absl::ToInt64Seconds(offer->hold_max)));
  }
  mail.release_at = release;
  return std::nullopt;
}

}  // namespace holdfast::smtp
