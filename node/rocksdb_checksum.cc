// Debian builds RocksDB for all x86-64 processors, so it computes the CRC32C of every byte that it
// writes in software. The dynamic linker resolves its calls to this definition instead, which uses
// the processor's instruction. A RocksDB with another signature keeps its own function.
#include <cstddef>
#include <cstdint>

#include "base/crc32c.h"

#if defined(__x86_64__)
namespace rocksdb::crc32c {

uint32_t Extend(uint32_t seed, const char* bytes, size_t size) {
  return holdfast::Crc32c({bytes, size}, seed);
}

}  // namespace rocksdb::crc32c
#endif
