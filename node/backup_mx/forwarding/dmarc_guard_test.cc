#include "node/backup_mx/forwarding/dmarc_guard.h"

#include <gtest/gtest.h>

#include <vector>

namespace holdfast::node {
namespace {

std::string Choice(const std::vector<std::string>& from, std::string_view sender,
                   std::string_view spf, bool may_keep_sender = true) {
  const SenderChoice choice =
      ChooseSender({"fwd.example.net", "mx.example.org", sender, spf, from, may_keep_sender});
  if (!choice.hold_reason.empty()) return "quarantine";
  return choice.keeps_sender ? "original" : "SRS";
}

TEST(DmarcGuardTest, OurOrganizationNeedsAnAlignedSenderThatPassedSpf) {
  EXPECT_EQ(Choice({"ceo@example.com", "ceo@notexample.net"}, "x@far.example", "fail"), "SRS");
  EXPECT_EQ(Choice({"ceo@example.net"}, "x@mail.example.net", "pass"), "SRS");
  EXPECT_EQ(Choice({"ceo@example.net"}, "x@example.net", "softfail"), "quarantine");
}

TEST(DmarcGuardTest, ASenderThatIsNotAlignedIsKept) {
  for (const char* const spf : {"pass", "fail", "none"})
    EXPECT_EQ(Choice({"ceo@Sales.Example.NET"}, "x@far.example", spf), "original");
  EXPECT_EQ(Choice({"ceo@example.net"}, "x@far.example", "pass", false), "quarantine");
}

TEST(DmarcGuardTest, EveryFromAddressCountsEvenIfItIsMalformed) {
  EXPECT_EQ(Choice({"x@far.example", "ceo@example.net"}, "x@far.example", "pass"), "original");
  EXPECT_EQ(Choice({"x@far.example", "ceo@example.net"}, "x@far.example", "fail"), "quarantine");
  EXPECT_EQ(Choice({"ceo@example.net."}, "x@far.example", "pass"), "original");
  EXPECT_EQ(Choice({"ceo@example.net x@far.example"}, "x@far.example", "none"), "quarantine");
}

TEST(DmarcGuardTest, TheNullSenderIsAuthenticatedByTheEhloName) {
  EXPECT_EQ(Choice({"ceo@example.org"}, "", ""), "quarantine");
  EXPECT_EQ(Choice({"MAILER-DAEMON@far.example"}, "", ""), "SRS");
}

}  // namespace
}  // namespace holdfast::node
