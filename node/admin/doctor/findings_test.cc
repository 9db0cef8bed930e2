#include "node/admin/doctor/findings.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "node/replication/peers/fake_peers.h"
#include "node/replication/peers/member_ports.h"
#include "tests/testing/dns_zone.h"

namespace holdfast::node {
namespace {

class FindingsTest : public ::testing::Test {
 protected:
  // A node with ports 25 and 587 on all addresses.
  static MemberFacts Member(uint64_t id, ListenerTls tls = ListenerTls::kStartTls) {
    NodeSettings settings;
    for (const uint16_t port : {25, 587}) {
      ListenerSettings& listener = settings.listeners.emplace_back();
      listener.address = {"0.0.0.0", port};
      listener.mx = port == 25;
      listener.submission = port == 587;
      listener.tls = tls;
    }
    return {id, format("relay{}.example", id), "0.4.0", false, false, PortsOf(settings)};
  }

  // Takes the findings, as "fail TLS node 3;".
  std::string Take() {
    std::string text;
    for (const admin::DoctorFinding& one : found_.findings()) {
      EXPECT_EQ(one.command().empty(), one.verdict() == "ok") << one.text();
      text += format("{} {} {};", one.verdict(), one.check(), one.subject());
    }
    found_ = {};
    return text;
  }
  std::string Compare(const MemberFacts& third) {
    DiagnoseDifferences({Member(1), Member(2), third}, &found_);
    return Take();
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'797'000'000);
  Diagnosis found_;
};

TEST_F(FindingsTest, OnlyTheStartingLimitsOfSetupAreNamed) {
  queue::DestinationLimits limits;
  limits.concurrency_max = 5;
  DiagnoseStartingLimit(queue::LimitKey::NextHop(".google.com"), limits, &found_);
  EXPECT_EQ(Take(), "warn policy cluster;");
  limits.concurrency_max = 6;
  DiagnoseStartingLimit(queue::LimitKey::NextHop(".google.com"), limits, &found_);
  EXPECT_EQ(Take(), "");
}

TEST_F(FindingsTest, NodesThatDiffer) {
  EXPECT_EQ(Compare(Member(3)), "");
  EXPECT_EQ(Compare(Member(3, ListenerTls::kNone)), "fail TLS node 3;");
  MemberFacts third = Member(3);
  third.ports->mutable_all(0)->set_tls(false);
  EXPECT_EQ(Compare(third), "warn TLS node 3;");
  third.ports->mutable_all(0)->set_ip("127.0.0.1");
  EXPECT_EQ(Compare(third), "warn ports node 3;");
  third.store_only = true;
  EXPECT_EQ(Compare(third), "");
}

TEST_F(FindingsTest, HostedDomainsNeedAnMxListenerThatOthersCanReach) {
  std::vector<MemberFacts> members = {Member(1), Member(2)};
  members[0].ports->mutable_all(0)->set_ip("127.0.0.1");
  EXPECT_FALSE(FindMissingMx(members)) << "one node is enough";
  members[1].store_only = true;
  EXPECT_TRUE(FindMissingMx(members));
  members[1].ports.reset();
  EXPECT_FALSE(FindMissingMx(members)) << "a silent node may have one";
}

TEST_F(FindingsTest, AnMxListenerOnLoopbackCountsOnlyInATrial) {
  std::vector<MemberFacts> members = {Member(1), Member(2)};
  for (MemberFacts& member : members) {
    for (peer_call::Port& port : *member.ports->mutable_all()) port.set_ip("127.0.0.1");
    member.peer_address = "127.0.0.1:7026";
  }
  EXPECT_FALSE(FindMissingMx(members));
  members[1].peer_address = "192.0.2.2:7026";
  EXPECT_TRUE(FindMissingMx(members));
  members.pop_back();
  members[0].ports->mutable_all(0)->set_port(2525);
  EXPECT_TRUE(FindMissingMx(members)) << "a named machine with only the default listener";
  members[0].hostname = "[127.0.0.1]";
  EXPECT_FALSE(FindMissingMx(members));
}

TEST_F(FindingsTest, AnUnraisedFeatureLevelIsAWarning) {
  admin::ClusterStatusResponse cluster;
  cluster.set_feature_level(7);
  for (const uint32_t possible : {7, 8}) {
    cluster.set_feature_level_possible(possible);
    Diagnosis found;
    DiagnoseCluster(cluster, absl::UnixEpoch(), &found);
    EXPECT_EQ(std::ranges::count(found.findings(), "holdfast cluster raise-level",
                                 &admin::DoctorFinding::command),
              possible - 7);
  }
}

TEST_F(FindingsTest, OlderAndSilentNodesAreNotSaidToLackPorts) {
  EXPECT_EQ(Compare({3, "", "0.3.0", false, false, std::nullopt}), "warn version cluster;");
  EXPECT_EQ(Compare({3, "", "", true, false, std::nullopt}), "");
}

TEST_F(FindingsTest, LinkIsCertainlyDeadOnlyIfAllMembersWereHeard) {
  FakePeers peers({NodeId(2)});
  const auto is_dead = [&peers](int seconds) {
    return NoMemberServes(peer_call::Port::API, NodeSettings(), peers, absl::Seconds(seconds));
  };
  EXPECT_FALSE(is_dead(1)) << "never heard";
  peer_call::Beat beat;
  peers.beat_table.Put(NodeId(2), beat, absl::ZeroDuration());
  EXPECT_FALSE(is_dead(1)) << "an older version";
  beat.mutable_ports();
  peers.beat_table.Put(NodeId(2), beat, absl::ZeroDuration());
  EXPECT_TRUE(is_dead(1));
  EXPECT_FALSE(is_dead(10)) << "silent";
  beat.mutable_ports()->add_all()->set_use(peer_call::Port::API);
  peers.beat_table.Put(NodeId(2), beat, absl::ZeroDuration());
  EXPECT_FALSE(is_dead(1));
}

TEST_F(FindingsTest, BackupFailsOnlyWhenOneIsOverdue) {
  DiagnoseBackup(1, {true, std::nullopt, ""}, now_, &found_);
  DiagnoseBackup(2, {true, now_ - absl::Hours(25), ""}, now_, &found_);
  DiagnoseBackup(3, {false, now_ - absl::Hours(99), ""}, now_, &found_);
  EXPECT_EQ(Take(), "ok backup node 1;ok backup node 2;unknown backup node 3;");
  DiagnoseBackup(1, {true, now_ - absl::Hours(27), ""}, now_, &found_);
  DiagnoseBackup(2, {true, std::nullopt, "disk full"}, now_, &found_);
  EXPECT_EQ(Take(), "fail backup node 1;fail backup node 2;");
}

TEST_F(FindingsTest, CertificateFailsIfNoClientCanAcceptIt) {
  const absl::Time before = now_ - absl::Hours(1);
  const absl::Time after = now_ + absl::Hours(1);
  DiagnoseCertificate(1, "SMTP", {{before, after, ""}}, now_, &found_);
  DiagnoseCertificate(2, "SMTP", {{before, after, "self-signed"}}, now_, &found_);
  EXPECT_EQ(Take(), "ok TLS node 1;warn TLS node 2;");
  DiagnoseCertificate(1, "SMTP", {{before, before, "self-signed"}}, now_, &found_);
  DiagnoseCertificate(2, "SMTP", {{after, after, ""}}, now_, &found_);
  DiagnoseCertificate(3, "SMTP", std::nullopt, now_, &found_);
  EXPECT_EQ(Take(), "fail TLS node 1;fail TLS node 2;fail TLS node 3;");
}

TEST_F(FindingsTest, FailedOrderIsAWarningWhileTheOldCertificateIsValid) {
  admin::AcmeStatusResponse acme;
  admin::AcmeName& name = *acme.add_names();
  name.set_name("relay.example");
  name.set_state(admin::AcmeName::FAILED);
  DiagnoseAcme(acme, now_, &found_);
  EXPECT_EQ(Take(), "fail TLS relay.example;");
  name.mutable_expires()->set_seconds(absl::ToUnixSeconds(now_) + 60);
  DiagnoseAcme(acme, now_, &found_);
  EXPECT_EQ(Take(), "warn TLS relay.example;");
}

TEST_F(FindingsTest, WildcardPortsAreProbedAtTheHostNameUnlessProxied) {
  testing::DnsZone zone;
  zone.Add("relay1.example", "A", "192.0.2.1");
  MemberFacts member = Member(1);
  member.ports->mutable_all(1)->set_proxied(true);
  auto probes = zone.Ask([&](smtp::DnsNotes& dns) { return PortsToProbe(member, dns); });
  ASSERT_EQ(probes.size(), 1U);
  EXPECT_EQ(probes[0].address.ToString(), "192.0.2.1:25");
  probes[0].error = "no answer";
  DiagnosePorts(1, 3, probes, &found_);
  EXPECT_EQ(Take(), "warn ports node 1;");
}

TEST_F(FindingsTest, LinkMustReachOurPageAtEveryAddress) {
  EXPECT_EQ(LinkHost("https://Mail.example:8443/u"), "mail.example");
  EXPECT_EQ(LinkHost("https://[2001:db8::1]/u"), "2001:db8::1");
  StreamSettings stream;
  stream.name = "news";
  DiagnoseLink(stream,
               {{"192.0.2.1", absl::OkStatus(), 404, "<h1>This link is not valid</h1>"},
                {"192.0.2.2", absl::OkStatus(), 404, "<h1>Not Found</h1>"}},
               &found_);
  EXPECT_EQ(Take(), "ok unsubscribe stream news;fail unsubscribe stream news;");
}

TEST_F(FindingsTest, PlainLinkOnLoopbackIsNotFetched) {
  StreamSettings stream;
  stream.name = "news";
  stream.unsubscribe_url = "http://127.0.0.1:8080";
  smtp::DnsNotes dns;
  EXPECT_TRUE(LinkAddresses(stream, {}, {}, dns, &found_).empty());
  EXPECT_EQ(Take(), "warn unsubscribe stream news;");
}

TEST_F(FindingsTest, TextFromDnsNeverBecomesTheCommand) {
  DiagnoseDomain({"a.example", {{Verdict::kFail, "SPF", "\xff `holdfast queue remove`", {}}}}, true,
                 &found_);
  EXPECT_EQ(found_.findings().at(0).command(), "holdfast domain check a.example");
  EXPECT_EQ(found_.findings().at(0).text().find('\xff'), std::string::npos);
}

TEST_F(FindingsTest, OnlyFailuresChangeTheMoodOfTheOverview) {
  for (const auto& [verdict, mood] :
       {std::pair(Verdict::kWarn, admin::WELL), {Verdict::kFail, admin::ATTENTION}}) {
    Diagnosis found;
    found.Add("node 1", {verdict, "TLS", "a problem", {}});
    found.Add("node 2", {Verdict::kUnknown, "state", "not inspected", {}});
    admin::OverviewResponse overview;
    overview.set_mood(admin::WELL);
    ShowInOverview(found, &overview);
    EXPECT_EQ(overview.concerns_size(), 1);
    EXPECT_EQ(overview.mood(), mood);
    EXPECT_EQ(found.Response().verdict(), ToString(verdict));
  }
}

}  // namespace
}  // namespace holdfast::node
