#include "node/security/outbound_auth/scram_login.h"

#include <gsasl.h>

#include <charconv>

#include "base/check.h"

namespace holdfast::node {
namespace {

// The server chooses the iteration count, typically 4,096 to 600,000. Each costs two hashes.
constexpr uint32_t kRoundsMax = 1'000'000;

Gsasl* Library() {
  static Gsasl* const kLibrary = [] {
    Gsasl* made = nullptr;
    HOLDFAST_CHECK(gsasl_init(&made) == GSASL_OK);
    return made;
  }();
  return kLibrary;
}

bool AsksTooMuch(std::string_view challenge) {
  const size_t at = challenge.find(",i=");
  if (at == std::string_view::npos) return false;
  uint32_t rounds = kRoundsMax + 1;
  std::from_chars(challenge.data() + at + 3, challenge.data() + challenge.size(), rounds);
  return rounds > kRoundsMax;
}

class ScramLogin final : public smtp::LoginDialogue {
 public:
  ScramLogin(const std::string& mechanism, const std::string& user, const std::string& password) {
    const int begun = gsasl_client_start(Library(), mechanism.c_str(), &session_);
    HOLDFAST_CHECK(begun == GSASL_OK) << mechanism << ": " << gsasl_strerror(begun);
    HOLDFAST_CHECK(gsasl_property_set(session_, GSASL_AUTHID, user.c_str()) == GSASL_OK);
    HOLDFAST_CHECK(gsasl_property_set(session_, GSASL_PASSWORD, password.c_str()) == GSASL_OK);
  }
  ~ScramLogin() override { gsasl_finish(session_); }

  std::optional<std::string> Answer(std::string_view challenge) override {
    if (content_ || AsksTooMuch(challenge)) return std::nullopt;
    char* bytes = nullptr;
    size_t count = 0;
    const int code = gsasl_step(session_, challenge.data(), challenge.size(), &bytes, &count);
    std::string answer = bytes == nullptr ? "" : std::string(bytes, count);
    gsasl_free(bytes);
    if (code != GSASL_OK && code != GSASL_NEEDS_MORE) return std::nullopt;
    content_ = code == GSASL_OK;
    return answer;
  }
  bool IsContent() const override { return content_; }

 private:
  Gsasl_session* session_ = nullptr;
  bool content_ = false;
};

}  // namespace

std::unique_ptr<smtp::LoginDialogue> BeginScram(std::string_view mechanism, const std::string& user,
                                                const std::string& password) {
  return std::make_unique<ScramLogin>(std::string(mechanism), user, password);
}

}  // namespace holdfast::node
