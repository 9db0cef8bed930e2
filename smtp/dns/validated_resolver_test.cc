// Name servers that deliver no signatures; tests/e2e/interop/dane.py has some that do.
#include "smtp/dns/validated_resolver.h"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <fstream>
#include <memory>
#include <string>

#include "smtp/dns/dnssec_watch.h"
#include "smtp/protocol/dns_records.h"
#include "smtp/protocol/ip_address.h"
#include "tests/testing/await.h"
#include "tests/testing/dns_server.h"

namespace holdfast::smtp {
namespace {

using holdfast::testing::Await;
using holdfast::testing::DnsServer;

class ValidatedResolverTest : public ::testing::Test {
 protected:
  ValidatedResolverTest() {
    const char* const folder = getenv("TEST_TMPDIR");
    anchor_ = std::string(folder != nullptr ? folder : "/tmp") + "/anchor-XXXXXX";
    close(mkstemp(anchor_.data()));
    std::ofstream(anchor_) << ". IN DS 20326 8 2 "
                              "E06D44B80B8F1D39A95C0B0D7C65D08458E880409BBC683457104237C7F8EC8D\n";
    UnboundResolverOptions options;
    options.forwarders = {Endpoint{*IpAddress::Parse("127.0.0.1"), server_.port()}};
    options.trust_anchor_file = anchor_;
    resolver_ = ValidatedResolver::Create(io_.get_executor(), options, watch_).value();
    server_.AddMx("d.example", 10, "mx.example");
  }
  ~ValidatedResolverTest() override { unlink(anchor_.c_str()); }

  DnsServer server_;
  std::string anchor_;
  asio::io_context io_;
  std::shared_ptr<DnssecWatch> watch_ = std::make_shared<DnssecWatch>(nullptr);
  std::unique_ptr<Resolver> resolver_;
};

TEST_F(ValidatedResolverTest, WithoutSignaturesAnswersAreUsedUnvalidated) {
  const MxAnswer mx = Await(io_, resolver_->LookupMx("d.example"));
  EXPECT_EQ(mx.status, DnsStatus::kOk) << mx.why;
  EXPECT_FALSE(mx.secure);
  EXPECT_EQ(watch_->state(), DnssecFinding::State::kBroken);
  EXPECT_NE(watch_->finding().why, "");
}

TEST_F(ValidatedResolverTest, ABogusAnswerIsUsedIfTheLocalServersAreAtFault) {
  // As it was an hour ago, with other name servers.
  ASSERT_TRUE(watch_->Begin(absl::ZeroDuration(), false));
  watch_->End(-absl::Hours(1), {DnssecFinding::State::kWorks, ""});
  const MxAnswer mx = Await(io_, resolver_->LookupMx("d.example"));
  EXPECT_EQ(mx.status, DnsStatus::kOk) << mx.why;
  EXPECT_EQ(watch_->state(), DnssecFinding::State::kBroken);
}

TEST_F(ValidatedResolverTest, ABogusAnswerIsRefusedWhileTheLocalServersWork) {
  ASSERT_TRUE(watch_->Begin(absl::ZeroDuration(), false));
  // Its next test is far away, so that this finding stands.
  watch_->End(absl::Hours(24 * 365 * 100), {DnssecFinding::State::kWorks, ""});
  EXPECT_EQ(Await(io_, resolver_->LookupMx("d.example")).status, DnsStatus::kBogus);
  EXPECT_EQ(Await(io_, resolver_->Unvalidated().LookupMx("d.example")).status, DnsStatus::kOk);
}

}  // namespace
}  // namespace holdfast::smtp
