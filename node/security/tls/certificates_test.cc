#include "node/security/tls/certificates.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "base/clock.h"
#include "smtp/stream/test_certificate.h"

namespace holdfast::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class CertificatesTest : public ::testing::Test {
 protected:
  CertificatesTest() {
    Copy(first_, certificate_);
    Copy(first_, key_);
    settings_.tls = {certificate_, key_};
  }
  ~CertificatesTest() override {
    std::filesystem::remove(certificate_);
    std::filesystem::remove(key_);
  }

  static void Copy(const smtp::TestCertificate& from, const std::string& to) {
    std::filesystem::copy_file(from.file(), to, std::filesystem::copy_options::overwrite_existing);
  }
  void Look(Certificates& certificates) {
    clock_.Advance(absl::Seconds(1));
    certificates.Look();
  }

  smtp::TestCertificate first_{"mx.test"};
  const std::string certificate_ = first_.file() + ".crt";
  const std::string key_ = first_.file() + ".key";
  NodeSettings settings_;
  ManualClock clock_{absl::Now()};
};

TEST_F(CertificatesTest, ARenewedPairCountsAndHalfAPairDoesNot) {
  Certificates certificates(settings_, clock_);
  ASSERT_TRUE(certificates.Reload().ok());
  Look(certificates);
  const auto before = certificates.tls()->Current();
  Look(certificates);
  EXPECT_EQ(certificates.tls()->Current(), before) << "read again without a change";
  const smtp::TestCertificate second("mx.test");
  Copy(second, certificate_);
  for (int i = 0; i < 5; ++i) Look(certificates);
  EXPECT_EQ(certificates.tls()->Current(), before);
  Copy(second, key_);
  Look(certificates);
  EXPECT_NE(certificates.tls()->Current(), before);
}

TEST_F(CertificatesTest, WarnsTwoWeeksBeforeExpiry) {
  Certificates certificates(settings_, clock_);
  EXPECT_THAT(certificates.Warnings(), IsEmpty()) << "nothing is known yet";
  ASSERT_TRUE(certificates.Reload().ok());
  EXPECT_THAT(certificates.Warnings(),
              ElementsAre(HasSubstr("the SMTP certificate expires in 0 days, on ")));
  clock_.Advance(absl::Hours(48));
  EXPECT_THAT(certificates.Warnings(), ElementsAre(HasSubstr("expired on ")));
  clock_.JumpWall(-absl::Hours(18 * 24));
  EXPECT_THAT(certificates.Warnings(), IsEmpty());
  MetricRegistry registry;
  certificates.AddGauges(registry);
  EXPECT_THAT(registry.Render(), HasSubstr("holdfast_certificate_days_left{use=\"smtp\"} 1"));
}

}  // namespace
}  // namespace holdfast::node
