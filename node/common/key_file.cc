#include "node/common/key_file.h"

#include <sys/random.h>

#include <array>

#include "base/check.h"
#include "base/text.h"
#include "node/common/new_file.h"

namespace holdfast {

std::string NewKeyLine() {
  std::array<unsigned char, 32> key{};
  HOLDFAST_CHECK(getrandom(key.data(), key.size(), 0) == static_cast<ssize_t>(key.size()));
  std::string line;
  for (const unsigned char byte : key) line += format("{:02x}", byte);
  return line + "\n";
}

absl::Status CreateSecretsKey(const std::string& path, bool for_group) {
  return WriteNewFile(path, format("{}{}", kKeyFileHeader, NewKeyLine()),
                      {.secret = true, .for_node = for_group});
}

}  // namespace holdfast
