#include "ops/cli/output/top_view.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <sstream>
#include <string_view>

#include "base/text.h"
#include "ops/cli/output/node_names.h"
#include "ops/cli/output/overview_print.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

using Look = admin::DestinationLook;

struct TopOrder {
  const char* name;
  bool (*before)(const Look&, const Look&);
};

int64_t OldestOf(const Look& one) { return one.has_oldest() ? one.oldest().seconds() : INT64_MAX; }

constexpr std::array<TopOrder, 7> kTopOrders = {{
    {"problems", [](const Look&, const Look&) { return false; }},
    {"queued", [](const Look& a, const Look& b) { return a.waiting() > b.waiting(); }},
    {"oldest", [](const Look& a, const Look& b) { return OldestOf(a) < OldestOf(b); }},
    {"delivered", [](const Look& a, const Look& b) { return a.delivered() > b.delivered(); }},
    {"deferred", [](const Look& a, const Look& b) { return a.deferred() > b.deferred(); }},
    {"bounced", [](const Look& a, const Look& b) { return a.bounced() > b.bounced(); }},
    {"name", [](const Look& a, const Look& b) { return a.destination() < b.destination(); }},
}};

void AddSection(void (*print)(const admin::OverviewResponse&, std::ostream&),
                const admin::OverviewResponse& overview, std::vector<ScreenLine>& lines) {
  std::stringstream text;
  print(overview, text);
  for (std::string line; std::getline(text, line);) lines.push_back({line});
}

void AddWrapped(std::string_view label, std::string_view value, size_t width,
                std::vector<ScreenLine>& lines) {
  if (value.empty()) return;
  const std::string text = Shown(format("{}: {}", label, value));
  for (std::string_view rest = text; !rest.empty();) {
    size_t end = std::min(rest.size(), std::max<size_t>(width, 1));
    const size_t blank = rest.rfind(' ', end);
    if (end < rest.size() && blank != std::string_view::npos) end = blank + 1;
    while (end < rest.size() && (rest[end] & 0xc0) == 0x80) ++end;  // Inside a UTF-8 character.
    lines.push_back({std::string(rest.substr(0, end))});
    rest.remove_prefix(end);
  }
}

// An empty `subject` selects all findings.
void AddFindings(const admin::OverviewResponse& overview, const std::string& subject, size_t width,
                 std::vector<ScreenLine>& lines) {
  const MemberNames names(overview.nodes());
  for (const admin::Concern& one : overview.concerns()) {
    if (!subject.empty() && one.subject() != subject) continue;
    lines.emplace_back();
    AddWrapped(names.In(one.subject()), names.In(one.text()), width, lines);
    AddWrapped("Advice", one.advice(), width, lines);
    AddWrapped("Command", one.command(), width, lines);
  }
}

void AddDetails(const Look& one, size_t width, std::vector<ScreenLine>& lines) {
  lines.emplace_back();
  lines.push_back({Shown(one.destination()), ScreenLine::kBold});
  AddWrapped("Queued", CountOf(one.waiting(), "recipient"), width, lines);
  if (one.has_oldest()) AddWrapped("Oldest", TimeText(one.oldest()), width, lines);
  AddWrapped("Last hour",
             format("{} delivered, {} deferred, {} bounced", CountText(one.delivered()),
                    CountText(one.deferred()), CountText(one.bounced())),
             width, lines);
  AddWrapped("Reason", one.last_answer(), width, lines);
  AddWrapped("Meaning", one.meaning(), width, lines);
  if (!one.has_paused_until()) return;
  AddWrapped("Paused", format("until {}: {}", PauseEndText(one), one.pause_reason()), width, lines);
}

}  // namespace

std::vector<std::string> TopView::Orders() {
  std::vector<std::string> names(kTopOrders.size());
  std::ranges::transform(kTopOrders, names.begin(), &TopOrder::name);
  return names;
}

TopView::TopView(const std::string& order) {
  while (kTopOrders.at(order_).name != order) ++order_;
}

void TopView::Update(admin::OverviewResponse overview) {
  overview_ = std::move(overview);
  problem_.clear();
}

admin::OverviewResponse TopView::Sorted() const {
  admin::OverviewResponse sorted = overview_;
  auto& all = *sorted.mutable_destinations();
  std::stable_sort(all.begin(), all.end(), kTopOrders.at(order_).before);
  if (reversed_) std::reverse(all.begin(), all.end());
  return sorted;
}

int TopView::SelectedIn(const admin::OverviewResponse& sorted) const {
  for (int i = 0; i < sorted.destinations_size(); ++i) {
    if (sorted.destinations(i).destination() == selected_) return i;
  }
  return 0;
}

void TopView::OnKey(char key) {
  const auto toggle = [this](Pane pane) { pane_ = pane_ == pane ? Pane::kDestinations : pane; };
  if (key == 's') order_ = (order_ + 1) % kTopOrders.size();
  if (key == 'r') reversed_ = !reversed_;
  if (key == 's' || key == 'r') selected_.clear();
  if (key == 'f') toggle(Pane::kFindings);
  if (key == '\n') toggle(Pane::kDetails);
  if ((key != 'j' && key != 'k' && key != '\n') || overview_.destinations().empty()) return;
  const admin::OverviewResponse sorted = Sorted();
  const int next = SelectedIn(sorted) + (key == 'j' ? 1 : 0) - (key == 'k' ? 1 : 0);
  selected_ =
      sorted.destinations(std::clamp(next, 0, sorted.destinations_size() - 1)).destination();
}

std::vector<ScreenLine> TopView::Lines(size_t height, size_t width) const {
  if (height == 0) return {};
  const admin::OverviewResponse sorted = Sorted();
  std::vector<ScreenLine> lines;
  if (!problem_.empty()) lines.push_back({Shown(problem_), ScreenLine::kReverse});
  lines.push_back({format("{}  {}", Shown(sorted.name()), TimeText(sorted.at()))});
  lines.push_back({Shown(MemberNames(sorted.nodes()).In(sorted.headline())), ScreenLine::kBold});
  AddSection(PrintOverviewQueue, sorted, lines);
  AddSection(PrintOverviewNodes, sorted, lines);
  const int selected = SelectedIn(sorted);
  if (pane_ == Pane::kFindings || sorted.destinations().empty()) {
    AddFindings(sorted, "", width, lines);
  } else if (pane_ == Pane::kDetails) {
    AddDetails(sorted.destinations(selected), width, lines);
    AddFindings(sorted, sorted.destinations(selected).destination(), width, lines);
  } else {
    AddSection(PrintOverviewDestinations, sorted, lines);
    const auto first = lines.end() - sorted.destinations_size();
    first[selected].style = ScreenLine::kReverse;
    // Scrolls until the selected row is above the last line.
    const ptrdiff_t excess = first - lines.begin() + selected + 2 - static_cast<ptrdiff_t>(height);
    lines.erase(first, first + std::clamp<ptrdiff_t>(excess, 0, selected));
  }
  lines.resize(height);
  lines.back() = {
      format("q quit  s sort ({})  r reverse  j/k select  Enter details  f findings ({})",
             kTopOrders.at(order_).name, sorted.concerns_size()),
      ScreenLine::kBold};
  return lines;
}

}  // namespace holdfast::cli
