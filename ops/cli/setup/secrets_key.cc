#include "ops/cli/setup/secrets_key.h"

#include <openssl/sha.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>
#include <sstream>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/saved_text.h"
#include "base/text.h"
#include "node/common/new_file.h"

namespace holdfast::cli {
namespace {

using Key = std::array<unsigned char, 32>;

std::string KeyLine(const Key& key) {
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

absl::StatusOr<std::string> ReadKeyFile(const std::string& path) {
  constexpr size_t kKeyFileBytesMax = 64 << 10;
  std::ifstream file(path, std::ios::binary);
  std::string text(kKeyFileBytesMax + 1, '\0');
  if (!file.is_open() || file.read(text.data(), static_cast<std::streamsize>(text.size())).bad()) {
    return SystemError(path);
  }
  text.resize(static_cast<size_t>(file.gcount()));
  if (text.size() <= kKeyFileBytesMax) return SavedTextOf(path, text, SavedFormat::kCommentLines);
  return MakeStatus(absl::StatusCode::kInvalidArgument, "{} is too large for a key file", path);
}

absl::StatusOr<std::vector<Key>> ReadKeys(const std::string& path) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string file, ReadKeyFile(path));
  std::istringstream lines(file);
  std::vector<Key> keys;
  std::string line;
  for (int number = 1; std::getline(lines, line); ++number) {
    if (line.ends_with('\r')) line.pop_back();
    const std::string_view text = Trimmed(line);
    if (text.empty() || text.starts_with('#') || ParseSecretsKey(text, &keys.emplace_back()))
      continue;
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "line {} of {} is not a key of 64 hexadecimal digits", number, path);
  }
  return keys;
}

}  // namespace

absl::Status RotateSecretsKey(const std::string& path) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string old, ReadKeyFile(path));
  // The new key goes after the leading comments.
  size_t place = 0;
  while (place < old.size() && old[place] == '#') {
    const size_t end = old.find('\n', place);
    place = end == std::string::npos ? old.size() : end + 1;
  }
  const std::string text = old.substr(0, place) + NewKeyLine() + old.substr(place);
  return WriteNewFile(path, text, {.secret = true, .replace = true, .keep_rights = true});
}

absl::StatusOr<size_t> AddSecretsKeys(const std::string& source, const std::string& path) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<Key> wanted, ReadKeys(source));
  if (wanted.empty())
    return MakeStatus(absl::StatusCode::kInvalidArgument, "{} has no key", source);
  const bool exists = access(path.c_str(), F_OK) == 0;
  std::string text(kKeyFileHeader);
  std::vector<Key> keys;
  if (exists) {
    HOLDFAST_ASSIGN_OR_RETURN(text, ReadKeyFile(path));
    HOLDFAST_ASSIGN_OR_RETURN(keys, ReadKeys(path));
    if (!text.empty() && !text.ends_with('\n')) text += '\n';
  }
  const size_t before = keys.size();
  for (const Key& key : wanted) {
    if (!std::ranges::contains(keys, key)) text += KeyLine(keys.emplace_back(key));
  }
  if (keys.size() == before) return 0;
  const NewFileOptions options{
      .secret = true, .replace = exists, .for_node = !exists, .keep_rights = exists};
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(path, text, options));
  return keys.size() - before;
}

absl::StatusOr<std::vector<std::string>> SecretsKeyNames(const std::string& path) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<Key> keys, ReadKeys(path));
  std::vector<std::string> names;
  for (const Key& key : keys) {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(key.data(), key.size(), digest.data());
    names.push_back(format("{:02x}{:02x}{:02x}{:02x}", digest[0], digest[1], digest[2], digest[3]));
  }
  return names;
}

}  // namespace holdfast::cli
