// node/http/console/console_files.h
// The files of the web console, which the build embeds in holdfastd.
// Threads: thread-safe; the files are constants.
#pragma once

#include <span>
#include <string_view>

namespace holdfast::node {

struct ConsoleFile {
  // Relative to the console's URL: "index.html", or "assets/NAME". The name of an asset contains a
  // hash of its content, so a browser may cache it without limit.
  std::string_view path;
  std::string_view content_type;
  std::string_view content;
  // In the gzip format (RFC 1952). The page itself is not, so that any HTTP client can check it.
  bool is_gzipped = false;
};

// Defined by //node/http/console:bundle. Only main() calls it, so that a change to the console
// relinks no test.
//
// Lifetime: static.
std::span<const ConsoleFile> EmbeddedConsoleFiles();

}  // namespace holdfast::node
