// tests/testing/sizes.h
// A sanitized build is over twenty times slower. A test that also runs in the optimized build
// can leave its large sizes and most of its seeds to that one.
#pragma once

namespace holdfast {

#ifdef NDEBUG
inline constexpr bool kFullSize = true;
#else
inline constexpr bool kFullSize = false;
#endif

}  // namespace holdfast
