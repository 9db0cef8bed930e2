#include "node/replication/groups/body_compression.h"

#include <lz4.h>

#include <memory>
#include <string>
#include <utility>

namespace holdfast::node {
namespace {

constexpr size_t kCompressibleBytesMin = size_t{4} << 10;
constexpr size_t kCompressibleBytesMax = size_t{8} << 20;  // The size limit of a Raft entry.

}  // namespace

raft::Body CompressBody(std::string_view content) {
  if (content.size() < kCompressibleBytesMin || content.size() > kCompressibleBytesMax) {
    return nullptr;
  }
  const int bytes = static_cast<int>(content.size());
  const auto buffer = std::make_unique_for_overwrite<char[]>(content.size());
  const int packed = LZ4_compress_default(content.data(), buffer.get(), bytes, bytes - bytes / 8);
  if (packed <= 0) return nullptr;
  auto body = std::make_shared<const std::string>(buffer.get(), packed);
  // A wrong block would be replicated with a valid checksum, and no node could repair it.
  const bool restores = LZ4_decompress_safe(body->data(), buffer.get(), packed, bytes) == bytes &&
                        content == std::string_view(buffer.get(), content.size());
  return restores ? body : nullptr;
}

absl::StatusOr<raft::Body> DecompressBody(raft::Body stored, uint32_t uncompressed_bytes) {
  if (uncompressed_bytes == 0) return stored;
  if (uncompressed_bytes <= kCompressibleBytesMax && stored->size() < uncompressed_bytes) {
    const int bytes = static_cast<int>(uncompressed_bytes);
    std::string content(uncompressed_bytes, '\0');
    if (LZ4_decompress_safe(stored->data(), content.data(), static_cast<int>(stored->size()),
                            bytes) == bytes) {
      return std::make_shared<const std::string>(std::move(content));
    }
  }
  return MakeStatus(absl::StatusCode::kDataLoss,
                    "the stored body does not decompress to its recorded {} bytes",
                    uncompressed_bytes);
}

std::string DecompressIfPossible(std::string_view stored) {
  const auto buffer = std::make_unique_for_overwrite<char[]>(kCompressibleBytesMax);
  const int bytes = LZ4_decompress_safe(stored.data(), buffer.get(),
                                        static_cast<int>(stored.size()), kCompressibleBytesMax);
  return bytes > 0 ? std::string(buffer.get(), bytes) : std::string(stored);
}

}  // namespace holdfast::node
