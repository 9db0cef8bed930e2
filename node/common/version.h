// node/common/version.h
// What this build calls itself, in --version, `holdfast status` and logs.
// Threads: a constant.
#pragma once

namespace holdfast::node {

inline constexpr char kVersion[] = "0.8.0~dev";

}  // namespace holdfast::node
