#include "node/security/domains/domain_check.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "smtp/dns/spf_check.h"
#include "tests/testing/dns_zone.h"

namespace holdfast::node {
namespace {

using record::DkimKey;

smtp::IpAddress Ip(const std::string& text) { return *smtp::IpAddress::Parse(text); }

// A cluster of two nodes with correct DNS records, and a domain that has no records yet.
class DomainCheckTest : public ::testing::Test {
 protected:
  DomainCheckTest() {
    for (const int i : {1, 2}) {
      const std::string name = format("relay{}.example.com", i);
      const std::string address = format("192.0.2.{}", i);
      const std::string key(32, static_cast<char>('0' + i));
      identities_.nodes.push_back(
          {static_cast<uint64_t>(i), name, {Ip(address)}, {{"whole" + key, key, Day(30)}}});
      zone_.Add(name, "A", address);
      zone_.Add(name, "TXT", format("v=spf1 ip4:{} -all", address));
      zone_.Add(format("{}.2.0.192.in-addr.arpa", i), "PTR", name);
    }
    identities_.mx_names = {"relay1.example.com", "relay2.example.com"};
    facts_.domain = "shop.example";
  }

  absl::Time Day(int days) const { return now_ + absl::Hours(24 * days); }

  void AddKey(DkimKey::State state, bool shown, uint32_t bits = 2048) {
    facts_.signer = facts_.signer.empty() ? facts_.domain : facts_.signer;
    DomainKey key{"hf2612", {}};
    key.key.set_state(state);
    key.key.set_bits(bits);
    key.key.set_public_key("MII");
    if (shown) key.key.set_shown_us(1);
    if (!shown) key.key.set_missing_us(absl::ToUnixMicros(now_));
    facts_.keys = {key};
  }

  std::vector<Finding> Findings() const {
    return zone_.Ask([&](smtp::DnsNotes& dns) {
      std::vector<Finding> all = CheckDomain(facts_, identities_, now_, dns);
      const std::vector<Finding> nodes = CheckNodes(identities_, dns);
      all.insert(all.end(), nodes.begin(), nodes.end());
      return all;
    });
  }
  // The first finding with this subject, such as "fail: no record"; "" if there is none.
  std::string Say(const std::string& subject) const {
    for (const Finding& one : Findings()) {
      if (one.subject == subject) return format("{}: {}", ToString(one.verdict), one.text);
    }
    return "";
  }
  // Publishes the suggested records verbatim.
  void PasteAdvice(const std::string& subject) {
    for (const Finding& one : Findings()) {
      if (one.subject != subject || one.verdict == Verdict::kOk) continue;
      EXPECT_FALSE(one.publish.empty()) << one.text;
      for (const DnsRecord& record : one.publish) {
        if (record.replaces) zone_.Remove(record.name);
        zone_.Add(record.name, record.type, record.value);
      }
    }
  }
  void ExpectFixedByAdvice(const std::string& subject, const std::string& before) {
    EXPECT_EQ(Say(subject), before);
    PasteAdvice(subject);
    EXPECT_TRUE(Say(subject).starts_with("ok: ")) << Say(subject);
  }

  // The suggested replacement for these records.
  std::string SpfAdviceFor(const std::vector<std::string>& records) {
    zone_.Remove("shop.example");
    for (const std::string& record : records) zone_.Add("shop.example", "TXT", record);
    const std::vector<DnsRecord> publish = Findings().front().publish;
    return publish.empty() || !publish.front().replaces ? "" : publish.front().value;
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'797'000'000);  // 11 Dec 2026.
  testing::DnsZone zone_;
  ClusterIdentity identities_;
  DomainFacts facts_;
};

TEST_F(DomainCheckTest, SpfWithoutARecord) {
  ExpectFixedByAdvice("SPF", "fail: no record that authorizes 192.0.2.1, 192.0.2.2");
  EXPECT_EQ(Say("SPF"), "ok: covers the outgoing addresses of all 2 nodes, 0 of 10 lookups used");
}

TEST_F(DomainCheckTest, SpfThatLacksANode) {
  zone_.Add("shop.example", "TXT", "v=spf1 a:relay1.example.com include:other.example -all");
  zone_.Add("other.example", "TXT", "v=spf1 ip4:198.51.100.0/24 -all");
  ExpectFixedByAdvice("SPF", "fail: does not authorize 192.0.2.2 (fail: -all)");
  const smtp::SpfVerdict others = zone_.Ask([](smtp::DnsNotes& dns) {
    return smtp::CheckSpf({Ip("198.51.100.7"), "shop.example", "a@shop.example", "x.example"}, dns);
  });
  EXPECT_EQ(others.result, smtp::SpfResult::kPass) << "who was allowed still is";
}

TEST_F(DomainCheckTest, SpfThatIsInvalid) {
  zone_.Add("shop.example", "TXT", "v=spf1 ipv4:192.0.2.1 ip4:192.0.2.2 redirect=other.example");
  ExpectFixedByAdvice("SPF", "fail: invalid record: `ipv4:192.0.2.1` is not a valid SPF term");
  zone_.Remove("shop.example");
  zone_.Add("shop.example", "TXT", "v=spf1 ip4:192.0.2.1 ~all");
  zone_.Add("shop.example", "TXT", "v=spf1 include:none.example -all");
  ExpectFixedByAdvice("SPF", "fail: invalid record: shop.example has 2 SPF records instead of one");
}

TEST_F(DomainCheckTest, ANodeBehindANatHasTheAddressOfItsName) {
  identities_.nodes[0].addresses = {Ip("10.0.0.1")};
  identities_.nodes[1].addresses = {Ip("10.0.0.2")};
  zone_.Add("shop.example", "TXT", "v=spf1 ip4:192.0.2.1 -all");
  EXPECT_TRUE(Say("SPF").starts_with("fail: does not authorize 192.0.2.2")) << Say("SPF");
  identities_.public_addresses = {Ip("192.0.2.1"), Ip("192.0.2.2")};
  EXPECT_TRUE(Say("EHLO").starts_with("ok")) << Say("EHLO");
}

TEST_F(DomainCheckTest, SpfBehindANat) {
  zone_.Remove("relay2.example.com");
  identities_.nodes[1].addresses = {Ip("10.0.0.2")};
  EXPECT_EQ(Say("PTR"), "ok: 192.0.2.1 is relay1.example.com (forward-confirmed)");
  zone_.Add("shop.example", "TXT", "v=spf1 ip4:192.0.2.1 -all");
  EXPECT_EQ(Say("SPF"),
            "unknown: node 2 connects from 10.0.0.2, which is not a public address: set the public "
            "addresses in the policy: outbound { public_addresses: \"...\" }");
  identities_.public_addresses = {Ip("192.0.2.1")};
  EXPECT_EQ(Say("SPF"), "ok: covers the outgoing address, 0 of 10 lookups used");
}

TEST_F(DomainCheckTest, SpfWhereASmarthostSends) {
  facts_.smarthost = "smtp.provider.example";
  EXPECT_EQ(Say("SPF"),
            "fail: no record; mail is relayed through smtp.provider.example: ask its operator what "
            "the record needs");
  zone_.Add("shop.example", "TXT", "v=spf1 include:provider.example ~all");
  zone_.Add("provider.example", "TXT", "v=spf1 ip4:198.51.100.0/24 -all");
  EXPECT_EQ(Say("SPF"),
            "ok: has a record; it must include the terms that smtp.provider.example requires");
  EXPECT_EQ(Say("DKIM"), "unknown: no key in this cluster: smtp.provider.example must sign");
}

TEST_F(DomainCheckTest, SpfThatFailsEveryAddressFailsBehindASmarthost) {
  facts_.smarthost = "smtp.provider.example";
  zone_.Add("office.example", "TXT", "v=spf1 ip4:198.51.100.0/24 -all");
  EXPECT_EQ(SpfAdviceFor({"v=spf1 ip4:203.0.113.25 -all", "v=spf1 include:office.example -all"}),
            "v=spf1 ip4:203.0.113.25 include:office.example -all");
  ExpectFixedByAdvice("SPF", "fail: invalid record: shop.example has 2 SPF records instead of one");
  EXPECT_EQ(SpfAdviceFor({"v=spf1 ip4:203.0.113.25~all"}), "v=spf1 ip4:203.0.113.25 ~all");
  ExpectFixedByAdvice("SPF",
                      "fail: invalid record: `ip4:203.0.113.25~all` is not a valid SPF term");
  for (const char* record :
       {"v=spf1 -all", "v=spf1 include:typo.example -all", "v=spf1 redirect=typo.example"}) {
    SpfAdviceFor({record});
    EXPECT_TRUE(Say("SPF").starts_with("fail: ")) << record << ": " << Say("SPF");
  }
  SpfAdviceFor({"v=spf1 include:office.example include:typo.example -all"});
  EXPECT_EQ(Say("SPF"),
            "warn: invalid record: it refers to typo.example, which has no SPF "
            "record. Mail through smtp.provider.example passes only if an earlier term covers it");
}

TEST_F(DomainCheckTest, SpfAdviceRepairsMistypedTerms) {
  identities_.nodes.pop_back();
  for (const char* record :
       {"v=spf1 include: office.example -all", "v=spf1 include:office.example, - all",
        "v=spf1 include:office.example\t-all", " v=spf1 include:office.example -all",
        "\"v=spf1 include:office.example -all\"", "v=spf1include:office.example -all"}) {
    EXPECT_EQ(SpfAdviceFor({record}), "v=spf1 ip4:192.0.2.1 include:office.example -all") << record;
  }
  EXPECT_EQ(SpfAdviceFor({"v=spf1 ipv4:198.51.100.1 ip4: 198.51.100.2 2001:db8::/32 -all"}),
            "v=spf1 ip4:192.0.2.1 ip4:198.51.100.1 ip4:198.51.100.2 ip6:2001:db8::/32 -all");
  EXPECT_EQ(SpfAdviceFor({"v=spf1 redirect=office.example", "v=spf1 mx ~all", "v=spf1 a -all"}),
            "v=spf1 ip4:192.0.2.1 mx a include:office.example ~all");
}

TEST_F(DomainCheckTest, SpfAdviceNamesWhatItLeavesOut) {
  EXPECT_EQ(SpfAdviceFor({"v=spf1 inlcude:office.example mx -all"}),
            "v=spf1 ip4:192.0.2.1 ip4:192.0.2.2 mx ~all");
  EXPECT_EQ(
      Say("SPF"),
      "fail: invalid record: `inlcude:office.example` is not a valid SPF term. The record below "
      "leaves out `inlcude:office.example`: add the senders that this was meant to authorize");
}

TEST_F(DomainCheckTest, DkimInTestModeIsAWarning) {
  AddKey(DkimKey::SIGNING, true);
  zone_.Add("hf2612._domainkey.shop.example", "TXT", "v=DKIM1; t=s:y; p=MII");
  EXPECT_EQ(Say("DKIM"),
            "warn: hf2612, 2048 bits; remove t=y from its record, or receivers may treat the mail "
            "as unsigned");
}

TEST_F(DomainCheckTest, DmarcWithAWrongBeginningIsRepairedAndKeepsItsPolicy) {
  AddKey(DkimKey::SIGNING, true);
  const std::string kept = "ok: p=reject: receivers reject spoofed mail";
  zone_.Add("_dmarc.shop.example", "TXT", " v=DMARC1; p=reject");
  ExpectFixedByAdvice("DMARC",
                      "fail: receivers ignore the record: a space or a quote precedes v=DMARC1");
  EXPECT_EQ(Say("DMARC"), kept);
  zone_.Add("_dmarc.shop.example", "TXT", " v=DMARC1; p=none");
  ExpectFixedByAdvice("DMARC", "fail: receivers ignore the record: there are 2 DMARC records");
  EXPECT_EQ(Say("DMARC"), kept);
  zone_.Remove("_dmarc.shop.example");
  zone_.Add("_dmarc.shop.example", "TXT", "v=dmarc1 p=reject");
  ExpectFixedByAdvice("DMARC",
                      "fail: receivers ignore the record: it does not begin with v=DMARC1");
  EXPECT_EQ(Say("DMARC"), kept);
}

TEST_F(DomainCheckTest, AFailedLookupGivesUnknown) {
  zone_.Break("shop.example");
  zone_.Break("_dmarc.shop.example");
  EXPECT_EQ(Say("SPF"), "unknown: DNS lookup failed for shop.example");
  EXPECT_EQ(Say("DMARC"), "unknown: DNS lookup failed for _dmarc.shop.example");
}

TEST_F(DomainCheckTest, DkimFollowsTheKeys) {
  EXPECT_EQ(Say("DKIM"), "fail: its mail is not signed, because it has no key");
  AddKey(DkimKey::WAITING, false);
  EXPECT_EQ(Say("DKIM"), "fail: hf2612: no record");
  EXPECT_EQ(Findings()[1].publish.front().name, "hf2612._domainkey.shop.example");
  AddKey(DkimKey::SIGNING, true);
  EXPECT_EQ(Say("DKIM"), "ok: hf2612, 2048 bits");
  AddKey(DkimKey::SIGNING, false);
  EXPECT_EQ(Say("DKIM"), "fail: hf2612: no record: receivers may reject its mail");
  AddKey(DkimKey::SIGNING, true, 1024);
  EXPECT_EQ(Say("DKIM"), "warn: hf2612, 1024 bits; 2048 are recommended");
}

TEST_F(DomainCheckTest, DmarcOfTheDomainOrItsParent) {
  AddKey(DkimKey::SIGNING, true);
  ExpectFixedByAdvice("DMARC", "fail: no record: Gmail, Yahoo and Outlook reject bulk mail");
  facts_.keys.clear();
  EXPECT_EQ(Say("DMARC"),
            "warn: p=none: the domain's own mail does not pass, because both SPF and DKIM fail");
  facts_.domain = "news.shop.example";
  facts_.signer = "shop.example";
  AddKey(DkimKey::SIGNING, true);
  EXPECT_EQ(Say("DMARC"), "ok: p=none of shop.example: receivers only report spoofed mail");
  zone_.Remove("_dmarc.shop.example");
  zone_.Add("_dmarc.shop.example", "TXT", "v=DMARC1; p=none; sp=reject; adkim=s");
  EXPECT_EQ(Say("DMARC"),
            "warn: p=reject of shop.example: receivers reject spoofed mail; adkim=s requires a key "
            "for this exact domain");
}

TEST_F(DomainCheckTest, DmarcIsInheritedThroughTheTreeAndTheAdviceKeepsIt) {
  facts_.domain = "news.dept.uni.example";
  AddKey(DkimKey::SIGNING, true);
  zone_.Add("_dmarc.dept.uni.example", "TXT", "v=DMARC1; p=reject");
  ExpectFixedByAdvice("DMARC",
                      "warn: p=reject of dept.uni.example: receivers reject spoofed mail, "
                      "but those that predate RFC 9989 do not find that record");
  EXPECT_EQ(Say("DMARC"), "ok: p=reject: receivers reject spoofed mail");
}

TEST_F(DomainCheckTest, DmarcOfTheShortestNameAppliesUnlessPsdEndsTheWalk) {
  facts_.domain = "news.dept.uni.example";
  AddKey(DkimKey::SIGNING, true);
  const auto with = [this](const std::string& dept, const std::string& uni) {
    for (const auto& [name, tags] :
         {std::pair("_dmarc.dept.uni.example", dept), std::pair("_dmarc.uni.example", uni)}) {
      zone_.Remove(name);
      if (!tags.empty()) zone_.Add(name, "TXT", "v=DMARC1; " + tags);
    }
    return Say("DMARC").substr(0, Say("DMARC").rfind(':'));
  };
  EXPECT_EQ(with("p=reject", "p=none"), "ok: p=none of uni.example");
  EXPECT_EQ(with("p=reject; psd=n", "p=none"), "ok: p=reject of dept.uni.example");
  EXPECT_EQ(with("p=reject", "p=none; psd=y"), "ok: p=reject of dept.uni.example");
  EXPECT_EQ(with("", "p=none; psd=y"), "ok: p=none of uni.example");
  EXPECT_EQ(with("", "p=none; np=reject"), "ok: p=reject of uni.example");
  zone_.Add(facts_.domain, "A", "192.0.2.9");
  zone_.Break("_dmarc.example");
  EXPECT_EQ(with("", "p=none; np=reject"), "ok: p=none of uni.example");
  zone_.Break("_dmarc.dept.uni.example");
  EXPECT_EQ(Say("DMARC"), "unknown: DNS lookup failed for _dmarc.dept.uni.example");
}

TEST_F(DomainCheckTest, DmarcInTestModeIsOneStepWeaker) {
  AddKey(DkimKey::SIGNING, true);
  zone_.Add("_dmarc.shop.example", "TXT", "v=DMARC1; p=reject; t=y");
  EXPECT_EQ(Say("DMARC"), "ok: p=reject, in test mode (t=y): receivers treat spoofed mail as spam");
}

TEST_F(DomainCheckTest, ReturnDomainNeedsMxAndSpfOfItsPoolsButNoKey) {
  facts_.domain = "b.example";
  facts_.sends = false;
  facts_.return_domains = {{"b.example", {"bulk"}}};
  identities_.pooled = {{"bulk", Ip("192.0.2.40"), "m1.example.com"},
                        {"other", Ip("192.0.2.41"), "m2.example.com"}};
  zone_.Add("b.example", "TXT", "v=spf1 mx -all");
  ExpectFixedByAdvice("MX",
                      "fail: return domain b.example: no MX host: receivers may reject the "
                      "mail, and late bounces are lost");
  for (RelayNode& node : identities_.nodes) node.receives = false;
  EXPECT_TRUE(Say("MX").ends_with("role MX beyond loopback")) << Say("MX");
  ExpectFixedByAdvice("SPF",
                      "fail: return domain b.example: does not authorize 192.0.2.40 (fail: -all)");
  EXPECT_EQ(Say("DKIM") + Say("DMARC"), "");
}

TEST_F(DomainCheckTest, MxOfAReturnDomainMustLeadHere) {
  facts_.return_domains = {{"b.shop.example", {""}}};
  zone_.Add("alias.example", "A", "192.0.2.2");
  zone_.Add("other.example", "A", "198.51.100.1");
  for (const auto& [host, verdict] : {std::pair("10 alias.example", "ok"),
                                      {"10 other.example", "warn"},
                                      {"10 gone.example", "fail"},
                                      {"0 ", "fail"}}) {
    zone_.Remove("b.shop.example");
    zone_.Add("b.shop.example", "MX", host);
    EXPECT_TRUE(Say("MX").starts_with(verdict)) << host << ": " << Say("MX");
  }
  zone_.Break("b.shop.example");
  EXPECT_TRUE(Say("MX").starts_with("unknown"));
}

TEST_F(DomainCheckTest, UnalignedReturnDomainNeedsDkim) {
  facts_.return_domains = {{"b.shop.example", {""}}, {"b.esp.example", {""}, false}};
  const auto unaligned = [this] {
    std::string text;
    for (const Finding& one : Findings()) {
      if (one.subject != "DMARC" || one.return_domain.empty()) continue;
      text += format("{} {};", ToString(one.verdict), one.return_domain);
    }
    return text;
  };
  zone_.Add("_dmarc.shop.example", "TXT", "v=DMARC1; p=reject");
  EXPECT_EQ(unaligned(), "warn b.esp.example;");
  AddKey(DkimKey::SIGNING, true);
  zone_.Remove("_dmarc.shop.example");
  zone_.Add("_dmarc.shop.example", "TXT", "v=DMARC1; p=reject; aspf=s");
  EXPECT_EQ(unaligned(), "ok b.shop.example;ok b.esp.example;");
}

TEST_F(DomainCheckTest, DmarcThatIsInvalid) {
  AddKey(DkimKey::SIGNING, true);
  zone_.Add("_dmarc.shop.example", "TXT", "v=DMARC1; p=all");
  ExpectFixedByAdvice(
      "DMARC",
      "fail: receivers ignore the record: `p=all` is invalid: expected none, quarantine or reject");
  zone_.Add("_dmarc.shop.example", "TXT", "v=DMARC1; p=reject");
  ExpectFixedByAdvice("DMARC", "fail: receivers ignore the record: there are 2 DMARC records");
}

TEST_F(DomainCheckTest, AddressesNeedForwardConfirmedPtrRecords) {
  EXPECT_EQ(Say("PTR"), "ok: 192.0.2.1 is relay1.example.com (forward-confirmed)");
  zone_.Remove("1.2.0.192.in-addr.arpa");
  zone_.Remove("relay1.example.com");
  ExpectFixedByAdvice("PTR",
                      "fail: 192.0.2.1 has no PTR record: receivers may reject its mail. Ask the "
                      "provider of the address to set the PTR record");
  zone_.Remove("1.2.0.192.in-addr.arpa");
  zone_.Add("1.2.0.192.in-addr.arpa", "PTR", "old.example.com");
  ExpectFixedByAdvice("PTR",
                      "fail: 192.0.2.1 is old.example.com, which does not resolve back: receivers "
                      "may reject its mail. Ask the provider of the address to set the PTR record");
}

TEST_F(DomainCheckTest, PoolAddressesNeedSpfAndMatchingPtrRecords) {
  identities_.pooled = {{"news", Ip("192.0.2.40"), "m1.shop.example"}};
  zone_.Add("shop.example", "TXT", "v=spf1 ip4:192.0.2.1 ip4:192.0.2.2 -all");
  std::vector<Finding> findings = Findings();
  EXPECT_EQ(findings[0].verdict, Verdict::kOk);
  EXPECT_EQ(findings[1].verdict, Verdict::kWarn);
  EXPECT_EQ(findings[1].publish.at(0).value,
            "v=spf1 ip4:192.0.2.40 ip4:192.0.2.1 ip4:192.0.2.2 -all");
  const auto of_pool = [this] {
    for (const Finding& one : Findings()) {
      if (one.text.starts_with("pool news: ")) return one.verdict;
    }
    return Verdict::kUnknown;
  };
  EXPECT_EQ(of_pool(), Verdict::kFail);
  zone_.Add("40.2.0.192.in-addr.arpa", "PTR", "other.example");
  zone_.Add("other.example", "A", "192.0.2.40");
  EXPECT_EQ(of_pool(), Verdict::kWarn);
  identities_.pooled[0].ehlo_name = "other.example";
  EXPECT_EQ(of_pool(), Verdict::kOk);
}

TEST_F(DomainCheckTest, TheNameInEhloHasSpfForBounces) {
  EXPECT_EQ(Say("EHLO"), "ok: relay1.example.com passes SPF, which applies to bounces");
  zone_.Remove("relay1.example.com");
  zone_.Add("relay1.example.com", "A", "192.0.2.1");
  ExpectFixedByAdvice("EHLO",
                      "warn: relay1.example.com has no SPF record, which applies to bounces");
  zone_.Remove("relay1.example.com");
  zone_.Add("relay1.example.com", "TXT", "v=spf1 -all");
  ExpectFixedByAdvice("EHLO",
                      "fail: bounces fail SPF: the record of relay1.example.com does not authorize "
                      "192.0.2.1 (-all)");
  identities_.nodes[0].name = "[127.0.0.1]";
  EXPECT_EQ(Say("EHLO"),
            "warn: a node uses [127.0.0.1] as its EHLO name: set `hostname` in its node file");
}

TEST_F(DomainCheckTest, ANodeWithoutAHeartbeatHasNoEhloFinding) {
  identities_.nodes.push_back({3, "", {}, {}});
  identities_.public_addresses = {Ip("192.0.2.1"), Ip("192.0.2.2")};
  EXPECT_EQ(Say("EHLO"), "ok: relay1.example.com passes SPF, which applies to bounces");
}

TEST_F(DomainCheckTest, AnAddressOfTwoNodesIsReportedOnce) {
  identities_.nodes.push_back({3, "relay1.example.com", {Ip("192.0.2.1")}, {}});
  EXPECT_EQ(Say("SPF"), "fail: no record that authorizes 192.0.2.1, 192.0.2.2");
  EXPECT_EQ(std::ranges::count(Findings(), "PTR", &Finding::subject), 2);
  zone_.Remove("relay1.example.com");
  const std::vector<Finding> findings = Findings();
  const auto ehlo = std::ranges::find(findings, "EHLO", &Finding::subject);
  ASSERT_NE(ehlo, findings.end());
  EXPECT_EQ(ehlo->publish.at(0).value, "v=spf1 ip4:192.0.2.1 -all");
}

TEST_F(DomainCheckTest, MtaStsPoliciesListUsWhereWeAreTheMx) {
  const auto wants = [this] {
    return zone_.Ask(
        [&](smtp::DnsNotes& dns) { return WantsMtaStsPolicy("shop.example", identities_, dns); });
  };
  zone_.Add("_mta-sts.shop.example", "TXT", "v=STSv1; id=1");
  EXPECT_FALSE(wants());
  zone_.Add("shop.example", "MX", "20 relay1.example.com");
  EXPECT_TRUE(wants());
  facts_.mta_sts_policy = "version: STSv1\nmode: enforce\nmax_age: 1\nmx: mail.shop.example\n";
  EXPECT_EQ(Say("MTA-STS"),
            "warn: the domain's policy does not list its MX relay1.example.com: Gmail and others "
            "do not deliver here. Add the line `mx: relay1.example.com` to "
            "https://mta-sts.shop.example/.well-known/mta-sts.txt, and change the id in the TXT "
            "record _mta-sts.shop.example");
  **facts_.mta_sts_policy += "mx: relay1.example.com\n";
  EXPECT_EQ(Say("MTA-STS"), "ok: the domain's policy lists this cluster");
  facts_.mta_sts_policy = absl::UnavailableError("no connection");
  EXPECT_EQ(Say("MTA-STS"),
            "warn: cannot fetch the domain's policy from "
            "https://mta-sts.shop.example/.well-known/mta-sts.txt: no connection");
}

TEST_F(DomainCheckTest, TlsaRecordsFitTheCertificateWhereWeAreTheMx) {
  EXPECT_EQ(Say("DANE"), "");
  zone_.Add("_25._tcp.relay1.example.com", "TLSA", "3 1 1 00ff");
  EXPECT_EQ(Say("DANE"), "") << "we are not its MX";
  zone_.Add("shop.example", "MX", "10 mail.shop.example");
  zone_.Add("shop.example", "MX", "20 relay1.example.com");
  ExpectFixedByAdvice("DANE",
                      "fail: the TLSA record of relay1.example.com does not match the certificate "
                      "of node 1: senders that enforce DANE cannot deliver here");
  zone_.Remove("_25._tcp.relay1.example.com");
  std::string whole;
  for (const char c : identities_.nodes[0].certificates[0].certificate_sha256) {
    whole += format("{:02x}", static_cast<unsigned char>(c));
  }
  zone_.Add("_25._tcp.relay1.example.com", "TLSA", "3 0 1 " + whole);
  ExpectFixedByAdvice(
      "DANE",
      "warn: the TLSA record of relay1.example.com matches only until the certificate is "
      "renewed, before 10 Jan 2027: publish the hash of the key, and renew with the same key "
      "(certbot: --reuse-key)");
}

}  // namespace
}  // namespace holdfast::node
