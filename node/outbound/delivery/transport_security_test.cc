// Tests DANE and MTA-STS together, from DNS answers and a policy to the host's TLS requirements.
#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <exception>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/outbound/delivery/sts_enforcement.h"
#include "smtp/dns/mx_lookup.h"

namespace holdfast::node {
namespace {

// Whether the MX host's name is in a signed zone, and for a CNAME, whether its target is.
enum class HostZone { kUnsigned, kSigned, kSignedToSigned, kSignedToUnsigned, kUnsignedToSigned };
enum class TlsaState { kAbsent, kUnusable, kUsable, kLookupFails };
enum class StsState { kAbsent, kTesting, kListsHost, kListsOthers };

// big.test has one MX host, mx.host.test. TLSA records exist at that name only.
class SecurityDns final : public smtp::Resolver {
 public:
  SecurityDns(bool mx_signed, HostZone zone, TlsaState tlsa)
      : mx_signed_(mx_signed), zone_(zone), tlsa_(tlsa) {}

  boost::asio::awaitable<smtp::MxAnswer> LookupMx(std::string) override {
    co_return Found(smtp::MxRecord{10, "mx.host.test"}, mx_signed_);
  }
  boost::asio::awaitable<smtp::AddressAnswer> LookupA(std::string) override {
    smtp::AddressAnswer answer =
        Found(*smtp::IpAddress::Parse("192.0.2.1"),
              zone_ == HostZone::kSigned || zone_ == HostZone::kSignedToSigned);
    if (zone_ != HostZone::kSigned && zone_ != HostZone::kUnsigned) {
      answer.canonical_name = "mx.target.test";
    }
    co_return answer;
  }
  boost::asio::awaitable<smtp::TlsaAnswer> LookupTlsa(std::string name) override {
    if (name != "_25._tcp.mx.host.test" || tlsa_ == TlsaState::kAbsent) {
      co_return NoData<smtp::TlsaAnswer>(IsNameSigned());
    }
    if (tlsa_ == TlsaState::kLookupFails) co_return smtp::TlsaAnswer();
    smtp::TlsaRecord record{3, 1, 1, std::string(32, 'd')};
    if (tlsa_ == TlsaState::kUnusable) record.usage = 1;
    co_return Found(record, IsNameSigned());
  }
  boost::asio::awaitable<smtp::NameAnswer> LookupNs(std::string name) override {
    EXPECT_EQ(name, "host.test");
    co_return NoData<smtp::NameAnswer>(IsNameSigned());
  }
  boost::asio::awaitable<smtp::AddressAnswer> LookupAaaa(std::string) override {
    co_return NoData<smtp::AddressAnswer>(false);
  }
  boost::asio::awaitable<smtp::TextAnswer> LookupTxt(std::string) override {
    co_return NoData<smtp::TextAnswer>(false);
  }
  boost::asio::awaitable<smtp::NameAnswer> LookupPtr(smtp::IpAddress) override {
    co_return NoData<smtp::NameAnswer>(false);
  }

 private:
  bool IsNameSigned() const {
    return zone_ != HostZone::kUnsigned && zone_ != HostZone::kUnsignedToSigned;
  }
  template <typename Answer>
  static Answer NoData(bool secure) {
    Answer answer;
    answer.status = smtp::DnsStatus::kNoData;
    answer.secure = secure;
    return answer;
  }
  template <typename Record>
  static smtp::DnsAnswer<Record> Found(Record record, bool secure) {
    auto answer = NoData<smtp::DnsAnswer<Record>>(secure);
    answer.status = smtp::DnsStatus::kOk;
    answer.records.push_back(std::move(record));
    return answer;
  }

  const bool mx_signed_;
  const HostZone zone_;
  const TlsaState tlsa_;
};

std::string ShortNameOf(const smtp::HostDemand* demand) {
  if (demand == nullptr) return "free";
  switch (demand->kind) {
    case smtp::HostDemand::Kind::kTls:
      return "tls";
    case smtp::HostDemand::Kind::kCertificate:
      return "sts";
    case smtp::HostDemand::Kind::kDane:
      return demand->tlsa.at(0).usage == 3 ? "dane" : "both";
    case smtp::HostDemand::Kind::kNothingWillDo:
      break;
  }
  return "wait";
}

std::string SecurityOf(bool mx_signed, HostZone zone, TlsaState tlsa, StsState sts) {
  ManualClock clock(absl::FromUnixSeconds(1'798'000'000));
  boost::asio::io_context io;
  SecurityDns dns(mx_signed, zone, tlsa);
  smtp::RoutePlan plan;
  boost::asio::co_spawn(
      io, smtp::PlanRoute(dns, *smtp::RouteByDestination("big.test"), {}, 1),
      [&plan](const std::exception_ptr&, smtp::RoutePlan found) { plan = std::move(found); });
  io.run();
  StsPolicyCache cache;
  if (sts != StsState::kAbsent) {
    const smtp::MtaStsPolicy rules{
        sts == StsState::kTesting ? smtp::MtaStsPolicy::kTesting : smtp::MtaStsPolicy::kEnforce,
        {sts == StsState::kListsHost ? "mx.host.test" : "mx.big.test"},
        absl::Hours(24)};
    cache.OnFetched("big.test", "1", /*for_mail=*/true, rules, clock.Now());
  }
  StsPolicyFetcher fetcher{{cache, clock, nullptr}, io.get_executor(), nullptr};
  StsEnforcement(&fetcher, PolicySettings(), RouteSettings(), "big.test", clock).Demand(&plan);
  return ShortNameOf(plan.hops.at(0).demand.get());
}

// The results without a policy, in testing mode, and enforced with and without the host.
std::string SecurityRow(bool mx_signed, HostZone zone, TlsaState tlsa) {
  const auto with = [&](StsState sts) { return SecurityOf(mx_signed, zone, tlsa, sts); };
  return format("{} {} {} {}", with(StsState::kAbsent), with(StsState::kTesting),
                with(StsState::kListsHost), with(StsState::kListsOthers));
}

TEST(TransportSecurityTest, TlsaRecordsOfAnUnsignedNameNeverCount) {
  for (const HostZone zone : {HostZone::kUnsigned, HostZone::kUnsignedToSigned}) {
    for (const TlsaState tlsa :
         {TlsaState::kAbsent, TlsaState::kUnusable, TlsaState::kUsable, TlsaState::kLookupFails}) {
      SCOPED_TRACE(format("zone {}, TLSA {}", static_cast<int>(zone), static_cast<int>(tlsa)));
      EXPECT_EQ(SecurityRow(/*mx_signed=*/true, zone, tlsa), "free free sts wait");
      EXPECT_EQ(SecurityRow(/*mx_signed=*/false, zone, tlsa), "free free sts wait");
    }
  }
}

TEST(TransportSecurityTest, OnlyUsableRecordsBehindASignedMxAnswerReplaceThePolicy) {
  for (const HostZone zone :
       {HostZone::kSigned, HostZone::kSignedToSigned, HostZone::kSignedToUnsigned}) {
    SCOPED_TRACE(static_cast<int>(zone));
    EXPECT_EQ(SecurityRow(true, zone, TlsaState::kAbsent), "free free sts wait");
    EXPECT_EQ(SecurityRow(true, zone, TlsaState::kUnusable), "tls tls sts wait");
    EXPECT_EQ(SecurityRow(true, zone, TlsaState::kUsable), "dane dane dane dane");
    EXPECT_EQ(SecurityRow(true, zone, TlsaState::kLookupFails), "wait wait wait wait");
    EXPECT_EQ(SecurityRow(false, zone, TlsaState::kAbsent), "free free sts wait");
    EXPECT_EQ(SecurityRow(false, zone, TlsaState::kUnusable), "tls tls sts wait");
    EXPECT_EQ(SecurityRow(false, zone, TlsaState::kUsable), "dane dane both wait");
    EXPECT_EQ(SecurityRow(false, zone, TlsaState::kLookupFails),
              zone == HostZone::kSignedToUnsigned ? "free free sts wait" : "wait wait wait wait");
  }
}

}  // namespace
}  // namespace holdfast::node
