#include "ops/cli/terminal/screen.h"

#include <clocale>
#include <cstdio>

#define NCURSES_NOMACROS
#include <curses.h>

namespace holdfast::cli {

std::unique_ptr<Screen> Screen::Open() {
  (void)std::setlocale(LC_CTYPE, "");
  if (newterm(nullptr, stdout, stdin) == nullptr) return nullptr;
  std::unique_ptr<Screen> screen(new Screen);
  if (tigetstr("cup") == nullptr) return nullptr;
  cbreak();
  noecho();
  keypad(stdscr, true);
  curs_set(0);
  return screen;
}

Screen::~Screen() { endwin(); }

size_t Screen::height() const { return static_cast<size_t>(getmaxy(stdscr)); }
size_t Screen::width() const { return static_cast<size_t>(getmaxx(stdscr)); }

void Screen::Draw(const std::vector<ScreenLine>& rows) {
  werase(stdscr);
  for (size_t row = 0; row < rows.size() && row < height(); ++row) {
    const int y = static_cast<int>(row);
    const ScreenLine::Style style = rows[row].style;
    // Inserted text is cut at the edge, whereas added text wraps.
    mvwinsstr(stdscr, y, 0, rows[row].text.c_str());
    if (style == ScreenLine::kPlain) continue;
    mvwchgat(stdscr, y, 0, -1, style == ScreenLine::kBold ? A_BOLD : A_REVERSE, 0, nullptr);
  }
  wrefresh(stdscr);
}

char Screen::ReadKey(std::chrono::milliseconds patience) {
  wtimeout(stdscr, static_cast<int>(patience.count()));
  const int key = wgetch(stdscr);
  if (key == KEY_UP) return 'k';
  if (key == KEY_DOWN) return 'j';
  if (key == KEY_ENTER) return '\n';
  return key > 0 && key < 0x80 ? static_cast<char>(key) : '\0';
}

}  // namespace holdfast::cli
