#include "node/runtime/actions/announcements.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

constexpr absl::Time kAnnouncedAt = absl::FromUnixSeconds(1'700'000'000);

AutomaticAction PausedSenderAction(const std::string& sender) {
  Pause pause;
  pause.mail = {.place = "big.test", .sender = sender};
  pause.from = kAnnouncedAt;
  pause.reason = "550 no\r\nBcc: x";
  return ActionOfPause(pause).action;
}

TEST(Announcements, EachBeginningAndEndIsOneEventEvenInAFlood) {
  std::vector<AutomaticAction> actions(300);
  for (size_t i = 0; i < actions.size(); ++i) actions[i] = PausedSenderAction(std::to_string(i));
  record::Announcements state;
  std::map<std::string, int> events;
  for (int step = 0; step < 40; ++step) {
    if (step == 20) actions.clear();
    state = NextAnnouncements(state, actions, kAnnouncedAt);
    for (const auto& one : state.unrecorded())
      ++events[AnnouncementEvent(one).feedback().event_type()];
  }
  EXPECT_EQ(events, (std::map<std::string, int>{{"action_began", 300}, {"action_ended", 300}}));
  EXPECT_EQ(state.unmailed_size(), 50);
  EXPECT_EQ(state.omitted(), 550U);
}

TEST(Announcements, AnActionThatComesAndGoesAllDayCausesAboutOneMailAnHour) {
  const PolicySnapshot policy(1, ReadPolicy("postmaster_address: 'ops@relay.test'").settings);
  record::Announcements state;
  std::vector<std::string> mails;
  for (size_t minute = 1; minute <= 1440; ++minute) {
    state = NextAnnouncements(state, std::vector(minute % 2, PausedSenderAction("<>")),
                              kAnnouncedAt + absl::Minutes(minute));
    if (auto mail = WriteAnnouncementMail(state, policy, "relay.test"))
      mails.push_back(mail->content);
  }
  ASSERT_EQ(mails.size(), 28U);
  EXPECT_NE(mails[0].find("holdfast destination resume big.test --sender '<>'\r\n"),
            std::string::npos);
  EXPECT_NE(mails[0].find("Ended at"), std::string::npos);
  EXPECT_EQ(mails[0].find("\nBcc"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::node
