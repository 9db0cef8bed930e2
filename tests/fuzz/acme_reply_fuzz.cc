// Fuzzes the responses of an ACME server. Whatever they say, the order's record can be stored, a
// reason is one short line, and the next attempt is at most eight days ahead.
//
// Each part of the input is the response to the next request: a status code, fields, an empty line
// and a body. If the input begins with '+', the client has an account and an order already, because
// each request costs a signature.
#include <absl/strings/numbers.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/security/acme/acme_client.h"
#include "node/security/tls/certificate_pem.h"
#include "tests/fuzz/input_parts.h"

namespace holdfast::node {
namespace {

using Kind = AcmeStep::Kind;

constexpr const char* kName = "mx.example.com";
constexpr size_t kResponsesMax = 16;
constexpr size_t kReasonBytesMax = 3000;
// An Ed25519 key of zeroes. The certificates of the corpus are for it.
constexpr const char* kOrderKey =
    "-----BEGIN PRIVATE KEY-----\n"
    "MC4CAQAwBQYDK2VwBCIEIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n"
    "-----END PRIVATE KEY-----\n";
constexpr std::string_view kRegistration =
    "200\nreplay-nonce:a\n\n"
    R"({"newNonce":"nonce","newAccount":"account","newOrder":"order"})"
    "\n==201\nreplay-nonce:b\nlocation:https://ca.test/1\n\n{}";

HttpsAnswer AnswerOf(std::string_view text) {
  HttpsAnswer answer;
  const size_t end = text.find("\n\n");
  if (end != text.npos) answer.body = text.substr(end + 2);
  for (const std::string_view line : InputParts(text.substr(0, end), "\n")) {
    if (const size_t colon = line.find(':'); colon != line.npos) {
      answer.headers.emplace(line.substr(0, colon), line.substr(colon + 1));
    } else if (!absl::SimpleAtoi(ToAbsl(line), &answer.code)) {
      answer.code = 0;
    }
  }
  return answer;
}

void CheckStep(const AcmeStep& step, absl::Time now) {
  HOLDFAST_CHECK(step.retry_after <= now + absl::Hours(8 * 24));
  HOLDFAST_CHECK(IsUtf8(step.text) && step.text.size() <= kReasonBytesMax) << step.text;
  HOLDFAST_CHECK(step.text.find_first_of(std::string_view("\r\n\0", 3)) == std::string::npos)
      << step.text;
}

// Returns the step that Acme::Conclude() would record.
AcmeStep AfterReadingChain(const std::string& chain) {
  const auto issued = ReadCertificatePem({{"the response", chain}, {"the key", kOrderKey}});
  if (!issued.ok()) return {Kind::kRefused, std::string(Message(issued.status()))};
  const std::optional<CertificateFacts> stored = ReadCertificateFacts(issued->chain_pem);
  HOLDFAST_CHECK(stored && stored->sha256 == issued->facts.sha256);
  HOLDFAST_CHECK(stored->Covers(kName) == issued->facts.Covers(kName) && IsUtf8(stored->issuer));
  return {Kind::kWaiting};
}

class AcmeFuzzer {
 public:
  AcmeFuzzer() {
    Expect(kRegistration);
    HOLDFAST_CHECK(!registered_.Register());
  }

  void Check(std::string_view input) {
    const bool has_order = input.starts_with('+');
    AcmeClient client = has_order ? registered_ : unregistered_;
    record::AcmeOrder order;
    if (has_order) order.set_url("https://ca.test/order");
    AcmeCluster cluster;
    cluster.now = clock_.Now();
    for (Expect(input); next_ < responses_.size();) {
      AcmeStep step = order.url().empty() ? client.Place(kName)
                                          : client.Continue(kName, order.url(), kOrderKey);
      if (step.kind == Kind::kIssued) step = AfterReadingChain(step.text);
      CheckStep(step, cluster.now);
      order = AfterStep(order, step, cluster, 1);
      HOLDFAST_CHECK(record::AcmeOrder().ParseFromString(order.SerializeAsString()));
    }
  }

 private:
  static record::AcmeAccount Account() {
    record::AcmeAccount account;
    account.set_contact("ops@example.com");
    account.set_registered(true);
    return account;
  }
  void Expect(std::string_view responses) {
    responses_ = InputParts(responses);
    if (responses_.size() > kResponsesMax) responses_.resize(kResponsesMax);
    next_ = 0;
  }
  absl::StatusOr<HttpsAnswer> Fetch() {
    if (next_ == responses_.size()) return absl::UnavailableError("no connection");
    return AnswerOf(responses_[next_++]);
  }

  std::vector<std::string_view> responses_;
  size_t next_ = 0;
  const ManualClock clock_{absl::FromUnixSeconds(1'799'150'400)};
  const AcmeClient unregistered_{Account(), AcmeAccountKey::Generate(),
                                 [this](const HttpsRequest&) { return Fetch(); }, clock_};
  AcmeClient registered_ = unregistered_;
};

}  // namespace
}  // namespace holdfast::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static holdfast::node::AcmeFuzzer fuzzer;
  fuzzer.Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
