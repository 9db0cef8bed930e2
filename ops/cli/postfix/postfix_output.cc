#include "ops/cli/postfix/postfix_output.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"

namespace holdfast::cli {
namespace {

constexpr size_t kNameBytesMax = 200;

// "# main.cf:12 mynetworks", without what could end the line.
std::string Origin(const PostfixEntry& from) {
  // For a table only the position, because its line begins with the name.
  const bool is_table = from.file.starts_with('/');
  std::string text = from.file.empty() ? from.name
                     : from.line == 0  ? format("{} {}", from.file, from.name)
                     : is_table        ? format("{}:{}", from.file, from.line)
                                       : format("{}:{} {}", from.file, from.line, from.name);
  for (char& c : text) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7F) c = '?';
  }
  return std::string(CutUtf8(MendUtf8(text), kNameBytesMax));
}

}  // namespace

std::string PostfixQuoted(std::string_view text) {
  return format("\"{}\"", absl::Utf8SafeCEscape(ToAbsl(MendUtf8(text))));
}

bool PostfixOutput::Part::IsEmpty() const {
  const bool only_items = from.name.empty() && !items.empty();
  return text.empty() ||
         (only_items && std::all_of(items.begin(), items.end(),
                                    [](const Item& item) { return item.text.empty(); }));
}

void PostfixOutput::Page::Put(std::string_view more, const LineOrigin& line_origin) {
  text += more;
  while (!more.empty()) {
    origins.emplace(line, line_origin);
    const size_t end = more.find('\n');
    if (end == std::string_view::npos) return;
    more.remove_prefix(end + 1);
    ++line;
  }
}

std::vector<PostfixOutput::Part>& PostfixOutput::PartsOf(std::string_view subject) {
  auto found = std::find_if(subjects_.begin(), subjects_.end(),
                            [&](const auto& each) { return each.first == subject; });
  if (found == subjects_.end()) found = subjects_.insert(found, {std::string(subject), {}});
  return found->second;
}

void PostfixOutput::Add(std::string_view subject, std::string text, const PostfixEntry& from,
                        std::vector<Item> items) {
  PartsOf(subject).push_back({std::move(text), from, std::move(items)});
}

void PostfixOutput::AddField(std::string_view subject, std::string_view message, std::string field,
                             const PostfixEntry& from) {
  std::vector<Part>& parts = PartsOf(subject);
  const std::string text = format("{} {{\n}}", message);
  auto found =
      std::find_if(parts.begin(), parts.end(), [&](const Part& part) { return part.text == text; });
  if (found == parts.end()) found = parts.insert(found, Part{text, {}, {}});
  found->items.push_back({std::move(field), from});
}

void PostfixOutput::WritePart(Part* part, Page* page) {
  const LineOrigin line_origin{part, nullptr};
  const bool has_lines = part->text.contains('\n');
  // After a single line, or above several.
  if (has_lines && !part->from.name.empty()) {
    page->Put(format("# {}\n", Origin(part->from)), {});
  }
  const size_t last = part->items.empty() ? std::string::npos : part->text.rfind('\n');
  page->Put(part->text.substr(0, last), line_origin);
  if (!has_lines) page->Put(format("  # {}", Origin(part->from)), line_origin);
  page->Put("\n", line_origin);
  for (Item& item : part->items) {
    if (item.text.empty()) continue;
    const std::string from =
        part->from.name.empty() ? format("  # {}", Origin(item.from)) : std::string();
    page->Put(format("  {}{}", item.text, from), {part, &item});
    page->Put("\n", {});
  }
  if (last != std::string::npos) page->Put(part->text.substr(last + 1) + "\n", line_origin);
}

PostfixOutput::Page PostfixOutput::Write(std::string_view head) {
  Page page;
  page.Put(head, {});
  for (auto& [subject, parts] : subjects_) {
    if (std::all_of(parts.begin(), parts.end(), [](const Part& part) { return part.IsEmpty(); })) {
      continue;
    }
    page.Put(format("\n# {}\n", subject), {});
    for (Part& part : parts) {
      if (!part.IsEmpty()) WritePart(&part, &page);
    }
  }
  return page;
}

bool PostfixOutput::LeaveOut(const std::vector<node::ConfigProblem>& problems,
                             const std::map<int, LineOrigin>& origins, PostfixNotes* notes) {
  bool done = false;
  for (const node::ConfigProblem& problem : problems) {
    const auto found = origins.find(problem.line);
    if (found == origins.end()) continue;
    const auto [part, item] = found->second;
    if (part == nullptr) continue;
    std::string& text = item == nullptr ? part->text : item->text;
    if (text.empty()) continue;  // It has two mistakes.
    notes->NotPossible(item == nullptr ? part->from : item->from, problem.text);
    text.clear();
    done = true;
  }
  return done;
}

// The longest lists first, so that as many lists as possible are kept.
bool PostfixOutput::Shorten(size_t bytes, PostfixNotes* notes) {
  std::vector<Part*> lists;
  for (auto& [subject, parts] : subjects_) {
    for (Part& part : parts) {
      if (!part.from.name.empty() && part.items.size() > 1) lists.push_back(&part);
    }
  }
  std::stable_sort(lists.begin(), lists.end(), [](const Part* left, const Part* right) {
    return left->items.size() > right->items.size();
  });
  constexpr size_t kAroundItem = 3;  // Two blanks and the line's end.
  size_t saved = 0;
  for (Part* const list : lists) {
    if (saved >= bytes) break;
    for (const Item& item : list->items) {
      if (!item.text.empty()) saved += item.text.size() + kAroundItem;
    }
    notes->NotPossible(list->from, format("its {} recipients are too many for a policy: only "
                                          "postmaster is accepted until you replace the entry and "
                                          "its route with `holdfast hosted add`",
                                          list->items.size()));
    list->items = {{"recipients: \"postmaster\"", list->from}};
  }
  return !lists.empty();
}

std::string PostfixOutput::Finish(std::string_view head, const Check& check, PostfixNotes* notes) {
  constexpr int kRoundsMax = 100;  // One error can hide another until the next round.
  for (int round = 0;; ++round) {
    Page page = Write(head);
    while (page.text.size() > node::kConfigBytesMax &&
           Shorten(page.text.size() - node::kConfigBytesMax, notes)) {
      page = Write(head);
    }
    const std::vector<node::ConfigProblem> problems = check(page.text);
    if (problems.empty()) return std::move(page.text);
    if (round < kRoundsMax && LeaveOut(problems, page.origins, notes)) continue;
    // A problem with the whole text, such as its size.
    for (const node::ConfigProblem& problem : problems) notes->NotPossible({}, problem.text);
    return std::move(page.text);
  }
}

}  // namespace holdfast::cli
