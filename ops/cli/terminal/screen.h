// ops/cli/terminal/screen.h
// A full-screen terminal, drawn by ncurses, whose macros stay out of all other files. The
// destructor, SIGINT and SIGTERM restore the terminal.
// Threads: one. At most one Screen exists at a time.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

namespace holdfast::cli {

struct ScreenLine {
  enum Style { kPlain, kBold, kReverse };
  std::string text;  // UTF-8 without control characters. It is cut at the right edge.
  Style style = kPlain;
};

class Screen {
 public:
  // Null if the terminal's type is unknown or cannot position the cursor.
  static std::unique_ptr<Screen> Open();
  ~Screen();
  Screen(const Screen&) = delete;
  Screen& operator=(const Screen&) = delete;

  size_t height() const;
  size_t width() const;
  void Draw(const std::vector<ScreenLine>& rows);
  // 0 after `patience`, for a resize, or for a key without a character. Up is 'k' and down is 'j'.
  char ReadKey(std::chrono::milliseconds patience);

 private:
  Screen() = default;
};

}  // namespace holdfast::cli
