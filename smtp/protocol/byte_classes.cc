#include "smtp/protocol/byte_classes.h"

#include <array>
#include <bit>

// Highway compiles this file once for each instruction set. Only its headers are used, and the
// choice is made below, because loading its library would cost each run of `sendmail` 6 ms.
#define HWY_DISABLE_PCLMUL_AES
#define HWY_DISABLE_BMI2_FMA
#define HWY_DISABLE_F16C
#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "smtp/protocol/byte_classes.cc"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace holdfast::smtp::HWY_NAMESPACE {

namespace hn = hwy::HWY_NAMESPACE;
using ByteLanes = hn::CappedTag<int8_t, kBlockBytes>;

HWY_INLINE uint64_t BitsOf(hn::Mask<ByteLanes> mask) {
  uint64_t bits = 0;
  hn::StoreMaskBits(ByteLanes(), mask, reinterpret_cast<uint8_t*>(&bits));
  return std::endian::native == std::endian::little ? bits : std::byteswap(bits);
}

inline ByteClasses ClassifyVectors(const char* block) {
  const ByteLanes lanes;
  ByteClasses classes;
#pragma GCC unroll 4
  for (size_t at = 0; at < kBlockBytes; at += hn::Lanes(lanes)) {
    const auto bytes = hn::LoadU(lanes, reinterpret_cast<const int8_t*>(block + at));
    classes.cr |= BitsOf(hn::Eq(bytes, hn::Set(lanes, '\r'))) << at;
    classes.lf |= BitsOf(hn::Eq(bytes, hn::Set(lanes, '\n'))) << at;
    classes.dot |= BitsOf(hn::Eq(bytes, hn::Set(lanes, '.'))) << at;
    classes.space |= BitsOf(hn::Eq(bytes, hn::Set(lanes, ' '))) << at;
    classes.tab |= BitsOf(hn::Eq(bytes, hn::Set(lanes, '\t'))) << at;
    classes.nul |= BitsOf(hn::Eq(bytes, hn::Zero(lanes))) << at;
    // The lanes are signed, so 8-bit bytes are negative.
    classes.eight_bit |= BitsOf(hn::Lt(bytes, hn::Zero(lanes))) << at;
    const auto unprintable =
        hn::Or(hn::Lt(bytes, hn::Set(lanes, ' ')), hn::Gt(bytes, hn::Set(lanes, '~')));
    classes.escaped |= BitsOf(hn::Or(unprintable, hn::Eq(bytes, hn::Set(lanes, '=')))) << at;
  }
  return classes;
}

}  // namespace holdfast::smtp::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace holdfast::smtp {

std::vector<BlockClassifier> BlockClassifiers() {
  std::vector<BlockClassifier> usable;
#if HWY_TARGETS & HWY_AVX2
  if (__builtin_cpu_supports("avx2")) usable.push_back(HWY_CHOOSE_AVX2(ClassifyVectors));
#endif
#if HWY_TARGETS & HWY_SSSE3
  if (__builtin_cpu_supports("ssse3")) usable.push_back(HWY_CHOOSE_SSSE3(ClassifyVectors));
#endif
  // What every processor of the architecture has.
  usable.push_back(&HWY_STATIC_DISPATCH(ClassifyVectors));
  return usable;
}

ByteClasses ClassifyBlock(std::string_view text) {
  static const BlockClassifier kFastest = BlockClassifiers().front();
  if (text.size() >= kBlockBytes) return kFastest(text.data());
  std::array<char, kBlockBytes> padded{};
  padded.fill('x');  // It is in no class.
  text.copy(padded.data(), padded.size());
  return kFastest(padded.data());
}

}  // namespace holdfast::smtp
#endif
