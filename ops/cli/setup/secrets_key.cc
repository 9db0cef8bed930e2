#include "ops/cli/setup/secrets_key.h"

#include <openssl/sha.h>
#include <sys/random.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/check.h"
#include "base/text.h"
#include "node/common/new_file.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kKeyFileHeader =
    "# The key that encrypts the cluster's secrets. It must be the same on all nodes. Keep a copy "
    "in\n"
    "# a safe place: without it the cluster's passwords and signing keys are lost.\n";

using Key = std::array<unsigned char, 32>;

std::string NewKeyLine() {
  Key key{};
  HOLDFAST_CHECK(getrandom(key.data(), key.size(), 0) == static_cast<ssize_t>(key.size()));
  std::string line;
  for (const unsigned char byte : key) line += format("{:02x}", byte);
  return line + "\n";
}

absl::Status SystemError(const std::string& path) {
  return MakeStatus(absl::StatusCode::kUnavailable, "{}: {}", path, std::strerror(errno));
}

// Two digits for each byte, and nothing else.
bool ParseSecretsKey(std::string_view text, Key* key) {
  if (text.size() != 2 * key->size()) return false;
  for (size_t i = 0; i < key->size(); ++i) {
    const int high = HexDigitValue(text[2 * i]);
    const int low = HexDigitValue(text[2 * i + 1]);
    if (high < 0 || low < 0) return false;
    (*key)[i] = static_cast<unsigned char>(high * 16 + low);
  }
  return true;
}

}  // namespace

absl::Status CreateSecretsKey(const std::string& path) {
  return WriteNewFile(path, format("{}{}", kKeyFileHeader, NewKeyLine()),
                      {.secret = true, .for_node = true});
}

absl::Status RotateSecretsKey(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file.is_open()) return SystemError(path);
  const std::string old{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  // The new key goes after the leading comments.
  size_t place = 0;
  while (place < old.size() && old[place] == '#') {
    const size_t end = old.find('\n', place);
    place = end == std::string::npos ? old.size() : end + 1;
  }
  const std::string text = old.substr(0, place) + NewKeyLine() + old.substr(place);
  return WriteNewFile(path, text, {.secret = true, .replace = true, .keep_rights = true});
}

absl::StatusOr<std::vector<std::string>> SecretsKeyNames(const std::string& path) {
  std::ifstream file(path);
  if (!file.is_open()) return SystemError(path);
  std::vector<std::string> names;
  std::string line;
  for (int number = 1; std::getline(file, line); ++number) {
    const std::string_view text = Trimmed(line);
    if (text.empty() || text.starts_with('#')) continue;
    Key key{};
    if (!ParseSecretsKey(text, &key)) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "line {} of {} is not a key of 64 hexadecimal digits", number, path);
    }
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(key.data(), key.size(), digest.data());
    names.push_back(format("{:02x}{:02x}{:02x}{:02x}", digest[0], digest[1], digest[2], digest[3]));
  }
  return names;
}

}  // namespace holdfast::cli
