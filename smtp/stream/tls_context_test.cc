#include "smtp/stream/tls_context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <string>
#include <utility>

#include "smtp/stream/test_certificate.h"

namespace holdfast::smtp {
namespace {

using ::testing::HasSubstr;

std::string ErrorOf(const TlsServerOptions& options) {
  const auto loaded = TlsContext::LoadServer(options);
  EXPECT_FALSE(loaded.ok());
  EXPECT_EQ(loaded.status().code(), absl::StatusCode::kInvalidArgument);
  return std::string(loaded.status().message());
}

TEST(TlsContextTest, SaysWhichFileIsWrongAndWhy) {
  TestCertificate one("one.example");
  TestCertificate two("two.example");
  EXPECT_THAT(ErrorOf({"/nonexistent/cert.pem", one.file()}),
              HasSubstr("TLS certificate /nonexistent/cert.pem: No such file"));
  EXPECT_THAT(ErrorOf({one.file(), "/nonexistent/key.pem"}),
              HasSubstr("TLS key /nonexistent/key.pem: No such file"));
  EXPECT_THAT(ErrorOf({one.file(), two.file()}), HasSubstr("key values mismatch"));
  const std::string junk = one.file() + "-junk";
  std::ofstream(junk) << "not PEM\n";
  EXPECT_THAT(ErrorOf({junk, one.file()}), HasSubstr("no start line"));
}

TEST(TlsContextTest, ClientRootsMustExist) {
  EXPECT_TRUE(TlsContext::LoadClient({}).ok());
  EXPECT_FALSE(TlsContext::LoadClient({.verify = true, .roots_file = "/nonexistent.pem"}).ok());
}

TEST(TlsContextTest, AClientsCertificateComesWithItsKey) {
  const auto text = [](const TestCertificate& certificate) {
    std::ifstream in(certificate.file());
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  const std::string one = text(TestCertificate("one.example"));
  const std::string two = text(TestCertificate("two.example"));
  const size_t key = one.find("-----BEGIN PRIVATE KEY");
  ASSERT_NE(key, std::string::npos);
  const auto loads = [](std::string pem) {
    return TlsContext::LoadClient({.certificate = std::move(pem)}).ok();
  };
  EXPECT_TRUE(loads(one));
  EXPECT_TRUE(loads(one.substr(key) + one.substr(0, key))) << "in any order";
  EXPECT_TRUE(loads(one.substr(0, key) + two.substr(0, two.find("-----BEGIN PRIVATE KEY")) +
                    one.substr(key)))
      << "with a chain";
  EXPECT_FALSE(loads(one.substr(0, key))) << "no key";
  EXPECT_FALSE(loads(one.substr(key))) << "no certificate";
  EXPECT_FALSE(loads(one.substr(0, key) + two.substr(two.find("-----BEGIN PRIVATE KEY"))));
}

}  // namespace
}  // namespace holdfast::smtp
