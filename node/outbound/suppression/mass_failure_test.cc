#include "node/outbound/suppression/mass_failure.h"

#include <gtest/gtest.h>

#include <random>

#include "base/text.h"
#include "node/outbound/suppression/recent_outcomes.h"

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

// The size of the broken episode after these events, of which 32 deliveries are remembered.
size_t BrokenAfter(std::string_view events) {
  UserEvidence all;
  absl::Time now = absl::UnixEpoch();
  for (const char event : events) {
    now += event == '_' ? absl::Minutes(10) : absl::Milliseconds(10);
    if (event == 'r' || event == 'R')
      all.refusals.push_back({.at = now, .is_repeat = event == 'R'});
    if (event == 'd') all.deliveries.push_back(now);
  }
  if (all.deliveries.size() >= kDeliveriesKept) {
    all.deliveries.erase(all.deliveries.begin(), all.deliveries.end() - kDeliveriesKept);
    all.complete_from = all.deliveries.front();
  }
  const size_t size = BrokenEpisode(all, now).size();
  std::erase_if(all.refusals,
                [from = EvidenceNeededFrom(all, now)](const auto& one) { return one.at < from; });
  EXPECT_EQ(BrokenEpisode(all, now).size(), size) << "the cleanup changes the verdict";
  return size;
}

TEST(MassFailureTest, AReceiverIsBrokenFromItsLastDeliveryOn) {
  const std::string many = Repeated("r", 30);
  EXPECT_EQ(BrokenAfter(Repeated("r", 19)), 0);
  EXPECT_EQ(BrokenAfter(Repeated("r_", 20)), 20);
  EXPECT_EQ(BrokenAfter("rd" + many), 30);
  EXPECT_EQ(BrokenAfter(many + "d"), 0);
  EXPECT_EQ(BrokenAfter(many + "d" + many), 0);
  EXPECT_EQ(BrokenAfter(many + "d_" + many), 30);
  EXPECT_EQ(BrokenAfter(many + "_______r"), 0);
}

TEST(MassFailureTest, RetriesOfDeferredRefusalsBelongToAnEpisodeButBeginNone) {
  const std::string first = Repeated("r", 30);
  const std::string retries = Repeated("R", 60);
  EXPECT_EQ(BrokenAfter(first + Repeated("d", 30) + retries), 0);
  EXPECT_EQ(BrokenAfter(first + "d_" + retries), 0);
  EXPECT_EQ(BrokenAfter(first + retries), 90);
}

TEST(MassFailureTest, NoShareOfBadAddressesLooksLikeABrokenReceiverOrHidesOne) {
  for (uint32_t seed = 0; seed < 190; ++seed) {
    std::mt19937 random(seed);
    const uint32_t bad_percent = seed % 19 * 5;
    std::string events;
    for (int i = 0; i < 500; ++i) events += random() % 100 < bad_percent ? 'r' : 'd';
    EXPECT_EQ(BrokenAfter(events), 0) << seed;
    EXPECT_GE(BrokenAfter(events + Repeated("r", bad_percent <= 50 ? 20 : 200)), 20) << seed;
  }
}

TEST(MassFailureTest, MailWaitsOnlyInTheScopesThatFail) {
  const struct {
    int domains, hosts, broken_domains, broken_hosts;
    std::string_view waiting;
  } cases[] = {
      {1, 1, 1, 0, "d0 "},    {2, 1, 1, 0, "d0 "},          {41, 1, 0, 1, "//h0 "},
      {41, 2, 0, 1, "//h0 "}, {1, 2, 0, 1, "//h0 d0//h0 "}, {41, 2, 10, 0, ""},
      {41, 2, 0, 2, "//h0 "},
  };
  for (const auto& one : cases) {
    RecentOutcomes recent;
    for (int i = 0; i < 100; ++i) {
      const int domain = i % one.domains;
      const int host = i % one.hosts;
      const bool fails = domain < one.broken_domains || host < one.broken_hosts;
      recent.Add({format("d{}", domain), "hop", format("h{}", host), one.hosts > 1}, "shop",
                 {.delivered = !fails, .unknown = fails}, {});
    }
    std::string waiting;
    for (const EvidenceScope& scope : ScopesOf({"d0", "hop", "h0", true})) {
      if (!recent.AwaitsVerdict(RecentOutcomes::FlowOf(scope, "shop"), {})) continue;
      waiting += EvidenceScope::OfList(scope.ListName()).ListName() + " ";
    }
    EXPECT_EQ(waiting, one.waiting) << one.domains << " domains at " << one.hosts << " hosts";
  }
}

TEST(MassFailureTest, ADomainDoesNotWaitBeforeItsBrokenHostIsKnown) {
  RecentOutcomes recent;
  recent.Add({"d", "hop", "working", true}, "shop", {.delivered = 2}, {});
  for (size_t i = 0; i < kMassFailureRecipientsMin; ++i) {
    recent.Add({"d", "hop", "broken", true}, "shop", {.unknown = 1}, {});
    EXPECT_FALSE(recent.AwaitsVerdict({"d", "shop"}, {})) << i;
  }
}

}  // namespace
}  // namespace holdfast::node
