// ops/cli/output/top_view.h
// The screen of `holdfast top`: an overview, the order of its destinations, and the selected one.
// Threads: thread-compatible. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "ops/cli/terminal/screen.h"
#include "proto/overview.pb.h"

namespace holdfast::cli {

class TopView {
 public:
  // The names of the orders. The first is the node's: destinations with problems first.
  static std::vector<std::string> Orders();

  // `order` is one of Orders().
  explicit TopView(const std::string& order);

  // The selection stays with its destination.
  void Update(admin::OverviewResponse overview);
  // Shown above the last overview until the next Update().
  void SetProblem(std::string problem) { problem_ = std::move(problem); }
  void OnKey(char key);

  admin::OverviewResponse Sorted() const;
  // At most `height` lines.
  std::vector<ScreenLine> Lines(size_t height, size_t width) const;

 private:
  int SelectedIn(const admin::OverviewResponse& sorted) const;

  admin::OverviewResponse overview_;
  std::string problem_;
  std::string selected_;  // Empty: the first.
  size_t order_ = 0;
  bool reversed_ = false;
  enum class Pane { kDestinations, kDetails, kFindings } pane_ = Pane::kDestinations;
};

}  // namespace holdfast::cli
