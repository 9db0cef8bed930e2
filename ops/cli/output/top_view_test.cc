#include "ops/cli/output/top_view.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace holdfast::cli {
namespace {

admin::OverviewResponse FiftyDestinations() {
  admin::OverviewResponse overview;
  for (uint64_t i = 0; i < 50; ++i) {
    admin::DestinationLook& one = *overview.add_destinations();
    one.set_destination("d" + std::to_string(i));
    one.set_waiting(i);
    one.set_last_answer("451 \x1b[2J\r\nforged");
  }
  return overview;
}

std::string SelectedRow(const TopView& view) {
  for (const ScreenLine& line : view.Lines(24, 80)) {
    if (line.style == ScreenLine::kReverse) return line.text.substr(0, line.text.find(' '));
  }
  return "";
}

TEST(TopView, TheSelectionStaysVisibleAndWithItsDestination) {
  TopView view("queued");
  admin::OverviewResponse overview = FiftyDestinations();
  view.Update(overview);
  for (int i = 49; i > -3; --i, view.OnKey('j')) {
    EXPECT_EQ(SelectedRow(view), "d" + std::to_string(std::max(i, 0)));
  }
  overview.mutable_destinations(0)->set_waiting(25);
  view.Update(overview);
  EXPECT_EQ(SelectedRow(view), "d0");
}

TEST(TopView, FitsEveryScreenAndHasNoControlCharacters) {
  TopView view("name");
  view.Update(FiftyDestinations());
  for (const char key : std::string("j\nfs")) {
    view.OnKey(key);
    for (size_t size = 0; size < 40; ++size) {
      const std::vector<ScreenLine> lines = view.Lines(size, size);
      EXPECT_EQ(lines.size(), size);
      for (const ScreenLine& line : lines) {
        EXPECT_EQ(line.text.find_first_of("\x1b\r\n"), std::string::npos);
      }
    }
  }
}

}  // namespace
}  // namespace holdfast::cli
