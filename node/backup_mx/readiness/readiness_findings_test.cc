#include "node/backup_mx/readiness/readiness_findings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "tests/testing/dns_zone.h"

namespace holdfast::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

// Three nodes that listen on port 25, and a domain whose only MX record is that of its primary.
class ReadinessFindingsTest : public ::testing::Test {
 protected:
  ReadinessFindingsTest() {
    for (const uint64_t id : {1U, 2U, 3U}) {
      const std::string name = format("relay{}.example.com", id);
      const smtp::IpAddress address = Address(format("192.0.2.{}", id));
      cluster_.nodes.push_back({id, name, {address}, {{{Address("0.0.0.0"), kMxPort}}}});
      zone_.Add(name, "A", address.ToString());
      errors_[address] = "";
    }
    zone_.Add("mail.shop.example", "A", "198.51.100.1");
    zone_.Add("shop.example", "MX", "30 mail.shop.example");
  }

  static smtp::IpAddress Address(const std::string& text) { return *smtp::IpAddress::Parse(text); }
  static std::vector<std::string> Lines(const std::vector<ReadinessFinding>& findings) {
    std::vector<std::string> lines;
    for (const Finding& one : findings)
      lines.push_back(format("{}: {}", ToString(one.verdict), one.text));
    return lines;
  }
  MxCheck Mx() const {
    return zone_.Ask(
        [&](smtp::DnsNotes& dns) { return CheckMxRecords("shop.example", cluster_, dns); });
  }
  std::vector<std::string> MxLines() const { return Lines(Mx().findings); }
  std::vector<std::string> PortLines() const {
    return Lines(CheckMxPorts(cluster_, Mx(), errors_));
  }
  std::vector<std::string> PublishAdvice() {
    std::vector<std::string> values;
    for (const Finding& one : Mx().findings) {
      for (const DnsRecord& record : one.publish) {
        if (record.replaces) zone_.Remove(record.name);
        zone_.Add(record.name, record.type, values.emplace_back(record.value));
      }
    }
    return values;
  }
  std::vector<std::string> PrimaryLines(const std::vector<readiness::Probe::Result>& results,
                                        bool in_outage = false) const {
    std::map<uint64_t, readiness::Probe> probes;
    for (const readiness::Probe::Result result : results) {
      readiness::Probe& probe = probes[probes.size() + 1];
      probe.set_result(result);
      probe.set_primary("[mail]");
      probe.set_recipient("ann@shop.example");
      probe.set_text("the reply");
    }
    return Lines(CheckPrimary("shop.example", cluster_, probes, in_outage));
  }

  MxCluster cluster_;
  testing::DnsZone zone_;
  ConnectErrors errors_;
};

TEST_F(ReadinessFindingsTest, TheAdvisedRecordsFollowThePrimarysAndPass) {
  EXPECT_THAT(MxLines(), ElementsAre(StartsWith("fail: no MX record leads to this cluster")));
  EXPECT_THAT(PublishAdvice(), ElementsAre("40 relay1.example.com", "40 relay2.example.com",
                                           "40 relay3.example.com"));
  EXPECT_THAT(MxLines(), ElementsAre(StartsWith("ok: ")));
  EXPECT_THAT(PortLines(), ElementsAre(StartsWith("ok: ")));
}

TEST_F(ReadinessFindingsTest, ANodeWithoutARecordIsNamed) {
  zone_.Add("shop.example", "MX", "50 relay1.example.com");
  zone_.Add("shop.example", "MX", "50 relay2.example.com");
  EXPECT_THAT(MxLines(), ElementsAre("warn: no MX record leads to relay3.example.com"));
  EXPECT_THAT(PublishAdvice(), ElementsAre("50 relay3.example.com"));
}

TEST_F(ReadinessFindingsTest, AnotherNameWithTheNodesAddressesLeadsToThem) {
  zone_.Add("shop.example", "MX", "50 backup.shop.example");
  for (const char* address : {"192.0.2.1", "192.0.2.2", "192.0.2.3", "203.0.113.9"})
    zone_.Add("backup.shop.example", "A", address);
  EXPECT_THAT(MxLines(), ElementsAre(StartsWith("ok: ")));
  for (const auto& [node, access] : Mx().access)
    EXPECT_THAT(access.addresses, ElementsAre(cluster_.nodes[node - 1].addresses[0]));
}

TEST_F(ReadinessFindingsTest, AFailedLookupIsInconclusive) {
  zone_.Break("shop.example");
  EXPECT_THAT(MxLines(), ElementsAre(StartsWith("unknown: ")));
  EXPECT_THAT(PublishAdvice(), IsEmpty());
}

TEST_F(ReadinessFindingsTest, AnMxHostWithoutAnAddressFails) {
  PublishAdvice();
  zone_.Remove("relay2.example.com");
  EXPECT_THAT(MxLines(), ElementsAre("fail: its MX host relay2.example.com has no address in DNS"));
}

TEST_F(ReadinessFindingsTest, ADeclaredHostInFrontIsEnough) {
  zone_.Add("shop.example", "MX", "50 filter.example.net");
  zone_.Add("filter.example.net", "A", "203.0.113.9");
  for (MxNode& node : cluster_.nodes) node.listeners->front().port = 2525;
  EXPECT_THAT(MxLines(), ElementsAre(HasSubstr("own_hosts")));
  EXPECT_THAT(PortLines(), ElementsAre(StartsWith("fail: no MX listener is on port 25")));
  cluster_.own_names = {"filter.example.net"};
  EXPECT_THAT(MxLines(), ElementsAre(StartsWith("ok: ")));
  EXPECT_THAT(PortLines(), ElementsAre(StartsWith("ok: ")));
}

TEST_F(ReadinessFindingsTest, AClosedPortNamesItsNodeUnlessNatIsDeclared) {
  PublishAdvice();
  errors_[Address("192.0.2.3")] = "Connection refused";
  EXPECT_THAT(PortLines(),
              ElementsAre("ok: port 25 is open on relay1.example.com, relay2.example.com",
                          StartsWith("fail: cannot connect to port 25 of relay3.example.com")));
  cluster_.own_addresses = {Address("192.0.2.3")};
  EXPECT_THAT(PortLines(), ElementsAre(StartsWith("ok: "), StartsWith("ok: ")));
}

TEST_F(ReadinessFindingsTest, APrimaryThatIsFoundByMxMustBePreferred) {
  const auto check = [this] {
    return zone_.Ask([&](smtp::DnsNotes& dns) {
      return CheckMxRecords("shop.example", cluster_, dns, /*is_primary_by_mx=*/true);
    });
  };
  zone_.Add("shop.example", "MX", "40 relay1.example.com");
  EXPECT_EQ(check().preferred_hosts, "198.51.100.1");
  EXPECT_EQ(check().findings.size(), 1U);
  zone_.Add("shop.example", "MX", "30 relay2.example.com");
  EXPECT_THAT(Lines(check().findings).back(), StartsWith("fail: no MX host is preferred"));
}

TEST_F(ReadinessFindingsTest, SomeNodeMustAcceptMail) {
  EXPECT_THAT(CheckAdmission(cluster_, {{1, ""}}), IsEmpty());
  EXPECT_THAT(Lines(CheckAdmission(cluster_, {{1, ""}, {2, "drained"}})),
              ElementsAre("warn: no mail is accepted by relay2.example.com: drained"));
  EXPECT_THAT(Lines(CheckAdmission(cluster_, {{1, "no quorum"}})), ElementsAre(StartsWith("fail")));
}

TEST_F(ReadinessFindingsTest, APrimaryThatRefusesOneNodeFails) {
  using Probe = readiness::Probe;
  EXPECT_THAT(
      PrimaryLines({Probe::ACCEPTED, Probe::ACCEPTED, Probe::REFUSED}),
      ElementsAre("ok: [mail] accepts ann@shop.example from relay1.example.com, relay2.example.com",
                  StartsWith("fail: [mail] refuses ann@shop.example from relay3.example.com")));
}

TEST_F(ReadinessFindingsTest, AnOutageIsNoFailureUnlessAnotherNodeGetsThrough) {
  using Probe = readiness::Probe;
  const std::vector<Probe::Result> none(3, Probe::UNREACHABLE);
  EXPECT_THAT(PrimaryLines(none), ElementsAre(StartsWith("fail: ")));
  EXPECT_THAT(PrimaryLines(none, /*in_outage=*/true), ElementsAre(StartsWith("unknown: ")));
  EXPECT_THAT(PrimaryLines({Probe::ACCEPTED, Probe::ACCEPTED, Probe::UNREACHABLE}, true),
              ElementsAre(StartsWith("ok: "), StartsWith("fail: relay3.example.com cannot")));
}

}  // namespace
}  // namespace holdfast::node
