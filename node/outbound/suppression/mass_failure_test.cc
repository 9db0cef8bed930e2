#include "node/outbound/suppression/mass_failure.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

std::string Repeated(std::string_view events, int count) {
  std::string all;
  while (count-- > 0) all += events;
  return all;
}

// r: a refusal. d: a delivery. o: another user's. _: ten minutes. |: earlier deliveries are lost.
std::string VerdictOn(const std::vector<std::string>& parts) {
  UserEvidence user;
  std::vector<absl::Time> all;
  absl::Time now = absl::UnixEpoch();
  for (const char event : format("{}", fmt::join(parts, ""))) {
    now += event == '_' ? absl::Minutes(10) : absl::Milliseconds(10);
    if (event == 'r') user.refusals.push_back({now});
    if (event == 'd') user.deliveries.push_back(now);
    if (event == 'd' || event == 'o') all.push_back(now);
    if (event == '|') user.complete_from = now;
  }
  const RefusalEpisode episode = LastEpisode(user, all, now);
  if (!episode.is_mass_failure()) return "none";
  return format("{} {}", episode.accepts_others ? "keep" : "withdraw", episode.refusals.size());
}

TEST(MassFailureTest, ItNeedsNearlyAllOfTwenty) {
  EXPECT_EQ(VerdictOn({Repeated("r", 19)}), "none");
  EXPECT_EQ(VerdictOn({Repeated("r", 20)}), "withdraw 20");
  EXPECT_EQ(VerdictOn({Repeated("rrrrrrrrrd", 2)}), "keep 18");
  EXPECT_EQ(VerdictOn({Repeated("rrrrd", 50)}), "none");
  EXPECT_EQ(VerdictOn({Repeated("r", 900), "|", Repeated("rd", 32)}), "none");
}

TEST(MassFailureTest, RowsStayIfTheDomainAcceptsAnybodyMeanwhile) {
  const std::string many = Repeated("r", 30);
  EXPECT_EQ(VerdictOn({many, "d", many}), "keep 60");
  EXPECT_EQ(VerdictOn({many, "ooooooooo", many}), "keep 60");
}

TEST(MassFailureTest, OrdinaryTrafficIsNotPartOfTheEpisode) {
  const std::string many = Repeated("r", 30);
  EXPECT_EQ(VerdictOn({"rd_", many}), "withdraw 30");
  EXPECT_EQ(VerdictOn({Repeated("rddddd", 5), "rrd", many}), "withdraw 30");
  EXPECT_EQ(VerdictOn({many, "dddr"}), "none");
  EXPECT_EQ(VerdictOn({many, "_______r"}), "none");
}

}  // namespace
}  // namespace holdfast::node
