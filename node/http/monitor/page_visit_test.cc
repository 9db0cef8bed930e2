#include "node/http/monitor/page_visit.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

PageVisit Visit(const std::string& client, const std::string& server, std::string_view host) {
  PageVisit visit;
  visit.client = smtp::Endpoint::Parse(client).value();
  visit.server = smtp::Endpoint::Parse(server).value();
  visit.host = host;
  return visit;
}

TEST(PageVisitTest, PeopleAtTheMachineAreLocal) {
  const std::string loopback = "127.0.0.1:7080";
  for (const char* host : {"127.0.0.1:7080", "localhost:7080", "LocalHost", "[::1]:9000", ""}) {
    EXPECT_TRUE(IsLocal(Visit("127.0.0.1:40000", loopback, host))) << host;
  }
  EXPECT_TRUE(IsLocal(Visit("[::1]:40000", "[::1]:7080", "[::1]:7080")));
  // The node listens on one address only, and a tunnel ends on its machine.
  EXPECT_TRUE(IsLocal(Visit("192.0.2.7:40000", "192.0.2.7:7080", "127.0.0.1:7080")));
  EXPECT_TRUE(IsLocal(Visit("192.0.2.7:40000", "192.0.2.7:7080", "192.0.2.7:7080")));
}

TEST(PageVisitTest, OthersAreNot) {
  EXPECT_FALSE(IsLocal(Visit("192.0.2.8:40000", "192.0.2.7:7080", "localhost")));
  EXPECT_FALSE(IsLocal(Visit("[2001:db8::8]:40000", "[2001:db8::7]:7080", "[::1]")));
}

TEST(PageVisitTest, OtherNamesThatLeadHereAreNot) {
  for (const char* host : {"evil.example:7080", "localhost.evil.example", "127.0.0.1.evil.example",
                           "evil.example:127.0.0.1", "203.0.113.5:7080", "[", "[::1", ":"}) {
    EXPECT_EQ(IsLocal(Visit("127.0.0.1:40000", "127.0.0.1:7080", host)),
              std::string_view(host) == "[::1")
        << host;
  }
}

TEST(PageVisitTest, NobodyIsLocalThroughAProxy) {
  PageVisit visit = Visit("127.0.0.1:40000", "127.0.0.1:7080", "127.0.0.1:7080");
  visit.referer = "http://127.0.0.1:7080/";
  EXPECT_TRUE(IsLocal(visit));
  visit.referer = "https://mail.example.com/holdfast/";
  EXPECT_FALSE(IsLocal(visit)) << "what the browser shows is the proxy's";
  visit.referer = "";
  visit.proxied = true;
  EXPECT_FALSE(IsLocal(visit));
}

TEST(PageVisitTest, TheWayInCanBeCopied) {
  const std::string far = AccessAdvice(Visit("192.0.2.8:40000", "192.0.2.7:7080", "x"));
  EXPECT_NE(far.find("\n  ssh -N -L 7080:192.0.2.7:7080 192.0.2.7\n"), std::string::npos) << far;
  const std::string six = AccessAdvice(Visit("[2001:db8::8]:40000", "[2001:db8::7]:7080", "x"));
  EXPECT_NE(six.find("\n  ssh -N -L 7080:[2001:db8::7]:7080 2001:db8::7\n"), std::string::npos);
  const std::string near = AccessAdvice(Visit("127.0.0.1:40000", "127.0.0.1:7080", "x"));
  EXPECT_NE(near.find("\n  ssh -N -L 7080:127.0.0.1:7080 NODE\n"), std::string::npos) << near;
}

}  // namespace
}  // namespace holdfast::node
