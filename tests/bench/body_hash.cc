// Prints what the DKIM body hash of standard input costs, and what plain SHA-256 costs. The input
// has CRLF line ends, and should be too long for the branch predictor to learn.
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <iostream>
#include <sstream>

#include "base/clock.h"
#include "base/text.h"
#include "smtp/dkim/dkim_key.h"

namespace {

template <typename Work>
double FastestNanoseconds(const Work& work) {
  const holdfast::SystemClock clock;
  absl::Duration fastest = absl::InfiniteDuration();
  for (int run = 0; run < 100; ++run) {
    const absl::Duration begin = clock.SinceBoot();
    work();
    fastest = std::min(fastest, clock.SinceBoot() - begin);
  }
  return absl::ToDoubleNanoseconds(fastest);
}

}  // namespace

int main() {
  std::ostringstream input;
  input << std::cin.rdbuf();
  const std::string body = input.str();
  const double plain = FastestNanoseconds([&body] {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(reinterpret_cast<const unsigned char*>(body.data()), body.size(), digest.data());
  });
  const double dkim = FastestNanoseconds([&body] {
    holdfast::smtp::DkimBodyHash hash;
    hash.Feed(body);
    hash.Finish();
  });
  const auto bytes = static_cast<double>(body.size());
  std::cout << holdfast::format("SHA-256 {:.2f} ns/byte, body hash {:.2f} ns/byte: {:.2f} times\n",
                                plain / bytes, dkim / bytes, dkim / plain);
}
