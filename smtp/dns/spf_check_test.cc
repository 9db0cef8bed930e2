#include "smtp/dns/spf_check.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "tests/testing/dns_zone.h"

namespace holdfast::smtp {
namespace {

class SpfCheckTest : public ::testing::Test {
 protected:
  // "pass 2: include:b.example", with the look-ups used.
  std::string Check(const std::string& client = "192.0.2.11",
                    const std::string& domain = "a.example") const {
    const SpfQuery query{*IpAddress::Parse(client), domain, "anna@" + domain, "mx.a.example",
                         strict_};
    const SpfVerdict verdict = zone_.Ask([&](DnsNotes& dns) { return CheckSpf(query, dns); });
    return format("{} {}: {}", ToString(verdict.result), verdict.lookups, verdict.why);
  }
  void Spf(const std::string& domain, const std::string& terms) {
    zone_.Add(domain, "TXT", "v=spf1 " + terms);
  }
  std::string CheckRecord(const std::string& terms, const std::string& client = "192.0.2.11") {
    zone_.Remove("a.example");
    Spf("a.example", terms);
    return Check(client);
  }

  testing::DnsZone zone_;
  bool strict_ = true;
};

TEST_F(SpfCheckTest, AddressesAndNetworks) {
  EXPECT_EQ(Check(), "none 0: no record");
  EXPECT_EQ(CheckRecord("ip4:192.0.2.0/24 -all"), "pass 0: ip4:192.0.2.0/24");
  EXPECT_EQ(CheckRecord("ip4:192.0.2.12/31 -all"), "fail 0: -all");
  EXPECT_EQ(CheckRecord("IP4:192.0.2.11 ~ALL"), "pass 0: IP4:192.0.2.11");
  EXPECT_EQ(CheckRecord("ip6:2001:db8::/32 ~all", "2001:db8::9"), "pass 0: ip6:2001:db8::/32");
  EXPECT_EQ(CheckRecord("ip4:192.0.2.0/24", "2001:db8::9"), "neutral 0: no term matches");
}

TEST_F(SpfCheckTest, NamesOfHosts) {
  zone_.Add("out.a.example", "A", "192.0.2.8");
  zone_.Add("out.a.example", "AAAA", "2001:db8::8");
  zone_.Add("a.example", "MX", "10 out.a.example");
  EXPECT_EQ(CheckRecord("a:out.a.example/24 -all"), "pass 1: a:out.a.example/24");
  EXPECT_EQ(CheckRecord("a:out.a.example/30//64 -all"), "pass 1: a:out.a.example/30//64");
  EXPECT_EQ(CheckRecord("a:out.a.example//64 -all", "2001:db8::9"), "pass 1: a:out.a.example//64");
  EXPECT_EQ(CheckRecord("a:out.a.example -all"), "fail 1: -all");
  zone_.Add("b.example", "MX", "10 out.a.example");
  EXPECT_EQ(CheckRecord("mx:b.example/24 -all"), "pass 1: mx:b.example/24");
  EXPECT_EQ(CheckRecord("mx:b.example -all", "192.0.2.8"), "pass 1: mx:b.example");
}

TEST_F(SpfCheckTest, Ip6NeverMatchesAnIpv4Client) {
  EXPECT_EQ(CheckRecord("ip6:::ffff:192.0.2.11 ip6:::ffff:198.51.100.1/64 -all"), "fail 0: -all");
}

TEST_F(SpfCheckTest, HostsWithoutIpv6AreVoidLookupsOnlyForStrictReceivers) {
  for (const std::string host : {"x.b.example", "y.b.example", "z.b.example"}) {
    zone_.Add("b.example", "MX", format("10 {}", host));
    zone_.Add(host, "A", "192.0.2.11");
  }
  Spf("a.example", "mx:b.example ip6:2001:db8::9 -all");
  EXPECT_TRUE(Check("2001:db8::9").starts_with("permerror"));
  strict_ = false;
  EXPECT_EQ(Check("2001:db8::9"), "pass 1: ip6:2001:db8::9");
  EXPECT_TRUE(CheckRecord("a:x.example mx:y.example a:z.example +all").starts_with("permerror"));
}

TEST_F(SpfCheckTest, AMatchingMxHostPassesAlthoughAnotherDoesNotResolve) {
  zone_.Add("b.example", "MX", "10 broken.example");
  zone_.Add("b.example", "MX", "20 out.b.example");
  zone_.Add("out.b.example", "A", "192.0.2.11");
  zone_.Break("broken.example");
  strict_ = false;
  EXPECT_EQ(CheckRecord("mx:b.example -all"), "pass 1: mx:b.example");
  EXPECT_EQ(Check("192.0.2.12"), "temperror 1: DNS lookup failed for broken.example");
}

TEST_F(SpfCheckTest, WhatOthersSay) {
  Spf("b.example", "ip4:192.0.2.11 -all");
  Spf("c.example", "-all");
  EXPECT_EQ(CheckRecord("include:c.example include:b.example -all"), "pass 2: include:b.example");
  EXPECT_EQ(CheckRecord("include:c.example ?all"), "neutral 1: ?all");
  EXPECT_EQ(CheckRecord("redirect=b.example"), "pass 1: ip4:192.0.2.11");
  EXPECT_EQ(CheckRecord("redirect=b.example ~all"), "softfail 0: ~all");
  EXPECT_EQ(CheckRecord("include:none.example -all"),
            "permerror 1: it refers to none.example, which has no SPF record");
  EXPECT_EQ(CheckRecord("redirect=none.example"),
            "permerror 1: it refers to none.example, which has no SPF record");
  zone_.Break("b.example");
  EXPECT_EQ(CheckRecord("include:b.example -all"), "temperror 1: DNS lookup failed for b.example");
}

TEST_F(SpfCheckTest, MacrosOfClientAndSender) {
  zone_.Add("11.2.0.192.in-addr._spf.a.example", "A", "127.0.0.2");
  EXPECT_EQ(CheckRecord("exists:%{ir}.%{v}._spf.%{d2} -all"),
            "pass 1: exists:%{ir}.%{v}._spf.%{d2}");
  EXPECT_EQ(CheckRecord("exists:%{ir}.%{v}._spf.%{d2} -all", "192.0.2.12"), "fail 1: -all");
  zone_.Add("anna.example.a.mx", "A", "127.0.0.2");
  EXPECT_EQ(CheckRecord("exists:%{l}.%{or}.%{h1r}.mx -all"), "fail 1: -all");
  EXPECT_EQ(CheckRecord("exists:%{l}.%{or}.mx -all"), "pass 1: exists:%{l}.%{or}.mx");
}

TEST_F(SpfCheckTest, ReverseNamesThatLeadBack) {
  zone_.Add("11.2.0.192.in-addr.arpa", "PTR", "mx.a.example");
  EXPECT_EQ(CheckRecord("ptr -all"), "fail 1: -all");
  zone_.Add("mx.a.example", "A", "192.0.2.11");
  EXPECT_EQ(CheckRecord("ptr -all"), "pass 1: ptr");
  EXPECT_EQ(CheckRecord("ptr:b.example -all"), "fail 1: -all");
  zone_.Add("mx.a.example.known", "A", "127.0.0.2");
  EXPECT_EQ(CheckRecord("exists:%{p}.known -all"), "pass 1: exists:%{p}.known");
}

TEST_F(SpfCheckTest, LimitsOfReceivers) {
  std::string many;
  for (int i = 0; i < 11; ++i) {
    Spf(format("{}.example", i), "-all");
    many += format("include:{}.example ", i);
  }
  EXPECT_EQ(CheckRecord(many + "-all"), "permerror 11: it needs more than 10 DNS lookups");
  EXPECT_EQ(CheckRecord("ip4:192.0.2.11 " + many + "-all"), "pass 0: ip4:192.0.2.11");
  EXPECT_EQ(CheckRecord("a:x.example a:y.example -all"), "fail 2: -all");
  EXPECT_EQ(CheckRecord("a:x.example a:y.example a:z.example -all"),
            "permerror 3: more than 2 of the names in it do not exist, such as z.example");
  EXPECT_EQ(CheckRecord("include:a.example"),
            "permerror 11: in the record of a.example: in the record of "
            "a.example: in the record of a.example: in the record of "
            "a.example: in the record of a.example: in the record of "
            "a.example: in the record of a.example: in the record of "
            "a.example: in the record of a.example: in the record of "
            "a.example: it needs more than 10 DNS lookups");
}

TEST_F(SpfCheckTest, AMistakeAnywhereMakesTheRecordVoid) {
  for (const std::string wrong :
       {"ip4:192.0.2.300", "ip4:192.0.2.0/33", "ip5:1", "a:", "a/024", "include:", "-all:x",
        "mx:foo", "exists:%{x}.b.example", "exists:%{d0}.b.example", "ip6:192.0.2.1",
        "a:b.example/", "all.", "redirect=b", "192.0.2.1"}) {
    EXPECT_EQ(CheckRecord("ip4:192.0.2.11 " + wrong),
              format("permerror 0: `{}` is not a valid SPF term", wrong));
  }
  EXPECT_EQ(CheckRecord("redirect=b.example redirect=c.example"),
            "permerror 0: `redirect=c.example` repeats a modifier");
  EXPECT_EQ(CheckRecord("ip4:192.0.2.11 odd=one exp=%{d}"), "pass 0: ip4:192.0.2.11");
  Spf("a.example", "-all");
  EXPECT_EQ(Check(), "permerror 0: a.example has 2 SPF records instead of one");
}

}  // namespace
}  // namespace holdfast::smtp
