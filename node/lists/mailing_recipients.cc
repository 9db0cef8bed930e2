#include "node/lists/mailing_recipients.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/common/json_string.h"
#include "node/lists/mailing_list.h"

namespace holdfast::lists {
namespace {

// "first_name" for "First Name".
std::string MailingVariableName(std::string_view column) {
  std::string name;
  for (const char c : column) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x80 || absl::ascii_isalnum(byte)) {
      name += absl::ascii_tolower(byte);
    } else if (!name.empty() && name.back() != '_') {
      name += '_';
    }
  }
  if (name.ends_with('_')) name.pop_back();
  return name;
}

// The names in the tags of a template: "a" and "b" of "{{a}} {{#if b}}", and how often each occurs.
using TagCounts = std::unordered_map<std::string_view, size_t>;
TagCounts NamesInTags(std::string_view text) {
  TagCounts names;
  for (size_t open = 0; (open = text.find("{{")) != std::string_view::npos;) {
    text.remove_prefix(std::min(text.size(), text.find_first_not_of("{~#^& ", open)));
    std::string_view tag = text.substr(0, text.find("}}"));
    text.remove_prefix(tag.size());
    for (const std::string_view keyword :
         {"else ", "if ", "unless ", "each ", "with ", "@root.", "this."}) {
      if (tag.starts_with(keyword)) tag = Trimmed(tag.substr(keyword.size()));
    }
    while (tag.starts_with("../")) tag.remove_prefix(3);
    tag = tag.substr(0, tag.find_last_not_of("~ \t\r\n") + 1);
    ++names[tag.starts_with('[') && tag.ends_with(']') ? tag.substr(1, tag.size() - 2) : tag];
  }
  return names;
}

// Each variable's name and column, in the order in which the renderer compares the names.
using ColumnVariables = std::vector<std::pair<std::string, size_t>>;

struct RowCost {
  size_t steps = 0;
  size_t value_bytes = 0;
};

// An upper estimate of smtp::RenderCost. Cells are never lists, so the tags suffice for it.
class RowCostEstimate {
 public:
  RowCostEstimate(TagCounts tags, const ColumnVariables& variables, bool has_loop) {
    constexpr size_t kTagSteps = 2;  // The tag, and the text before it.
    constexpr size_t kBuiltInNames = 3;
    constexpr size_t kUnsubscribeUrlBytes = 1024;
    // Only the row itself can be iterated: {{#each this}}.
    if (has_loop && (tags.contains("this") || tags.contains("."))) repeats_ += variables.size();
    for (size_t i = 0; i < variables.size(); ++i) {
      const auto found = tags.extract(variables[i].first);
      if (found.empty()) continue;
      fixed_.steps += found.mapped() * (kTagSteps + i + 1);
      column_tags_.emplace_back(variables[i].second, found.mapped());
    }
    for (const auto& [name, count] : tags) {
      fixed_.steps += count * kTagSteps;
      if (name.starts_with('/') || name.starts_with('!')) continue;
      fixed_.steps += count * (variables.size() + kBuiltInNames);
      if (name == "unsubscribe_url") {
        fixed_.value_bytes += count * kUnsubscribeUrlBytes;
      } else if (name == "email") {
        address_tags_ = count;
      } else {
        (name.ends_with("length") ? length_tags_ : other_tags_) += count;
      }
    }
  }

  RowCost Of(std::string_view address, const MailingRow& row) const {
    constexpr size_t kEscapeBytesMax = 6;  // "&quot;"
    size_t longest = 0;
    for (const auto& cell : row.cells) longest = std::max(longest, cell.size());
    size_t bytes = address_tags_ * address.size() + (other_tags_ + length_tags_) * longest;
    for (const auto& [column, count] : column_tags_) {
      if (column < row.cells.size()) bytes += count * row.cells[column].size();
    }
    return {repeats_ * (fixed_.steps + length_tags_ * longest),
            repeats_ * (fixed_.value_bytes + kEscapeBytesMax * bytes)};
  }

 private:
  RowCost fixed_;
  std::vector<std::pair<size_t, size_t>> column_tags_;  // A column, and the number of its tags.
  size_t address_tags_ = 0;
  size_t length_tags_ = 0;  // {{a.length}} takes a step for each byte.
  size_t other_tags_ = 0;   // Such as {{.}}, which may show any cell.
  size_t repeats_ = 1;
};

class MailingColumns {
 public:
  MailingColumns(const MailingList& list, const admin::MailingContent& content,
                 ListProblems* problems) {
    std::string texts = format("{}\n{}\n{}\n{}\n{}", content.from(), content.reply_to(),
                               content.subject(), content.text(), content.html());
    for (const admin::MailingHeader& header : content.headers()) texts += header.value();
    TagCounts tagged = NamesInTags(texts);
    std::unordered_set<std::string> taken = {""};
    for (const bool exact : {true, false}) {
      for (size_t i = 0; i < list.columns.size(); ++i) {
        const std::string& column = list.columns[i];
        std::string name = exact ? column : MailingVariableName(column);
        // The built-in `email` is the bare address.
        const bool is_built_in = name == "email" && column == list.columns[list.address_column];
        if (!taken.insert(name).second || is_built_in) continue;
        if (name == "name" || (name == "full_name" && !name_column_)) name_column_ = i;
        if (tagged.contains(name)) cells_min_ = std::max(cells_min_, i + 1);
        if ((tagged.contains(name) || name_column_ == i) &&
            std::count(list.columns.begin(), list.columns.end(), column) > 1) {
          problems->Add(list.header_line,
                        format("two columns are named {}; rename one", ListExcerpt(column)));
        }
        // The whole text counts, as in earlier releases: other variables make it another mailing.
        if (texts.contains(name)) variables_.emplace_back(std::move(name), i);
      }
    }
    // The order of the columns must not make it another mailing.
    std::sort(variables_.begin(), variables_.end());
    // Each part and header field may end with a text that precedes no tag.
    constexpr size_t kStandardPartsMax = 16;
    tagged["/"] += kStandardPartsMax + static_cast<size_t>(content.headers_size());
    cost_.emplace(std::move(tagged), variables_, texts.contains("each "));
  }

  const RowCostEstimate& cost() const { return *cost_; }

  // A shorter row lacks a value that the template uses.
  size_t cells_min() const { return cells_min_; }

  admin::MailingRecipient Recipient(std::string address, const MailingRow& row) const {
    admin::MailingRecipient recipient;
    recipient.set_address(std::move(address));
    if (name_column_ && *name_column_ < row.cells.size())
      recipient.set_name(row.cells[*name_column_]);
    std::string json;
    for (const auto& [name, column] : variables_) {
      if (column >= row.cells.size()) continue;
      json += json.empty() ? '{' : ',';
      node::AppendJsonString(name, &json);
      json += ':';
      node::AppendJsonString(row.cells[column], &json);
    }
    if (!json.empty()) recipient.set_variables(json + '}');
    return recipient;
  }

 private:
  ColumnVariables variables_;
  std::optional<RowCostEstimate> cost_;
  std::optional<size_t> name_column_;
  size_t cells_min_ = 0;
};

class MailingRecipientsReader {
 public:
  MailingRecipientsReader(const admin::ParseListRequest& request, size_t bytes_max,
                          const ListWording& wording)
      : request_(request), bytes_max_(bytes_max), wording_(wording) {}

  admin::ParseListResponse Read() && {
    const ListProblems malformed = ReadMailingList(
        request_.list(), {request_.column(), false, wording_},
        [this](const MailingRow& row) { Take(row); }, &list_);
    if (!malformed.empty()) refusals_ = malformed;
    result_.set_refused(!refusals_.empty());
    const ListProblems& problems = result_.refused() ? refusals_ : invalid_;
    result_.set_invalid(static_cast<uint32_t>(problems.count()));
    for (const ListProblem& problem : problems.first()) {
      admin::ParseListResponse::Problem& added = *result_.add_problems();
      added.set_line(static_cast<uint32_t>(problem.line));
      added.set_text(problem.text);
    }
    for (const std::string& column : list_.columns) {
      result_.add_columns(column);
      result_.add_variables(MailingVariableName(column));
    }
    result_.set_address_column(static_cast<uint32_t>(list_.address_column));
    for (const auto& [column, rows] : unsubscribed_) {
      rows.Note(format("rows that column {} marks as unsubscribed were skipped",
                       ListExcerpt(list_.columns[column])),
                &list_.notes, wording_.include_unsubscribed);
    }
    short_rows_.Note("rows that lack their last cells were accepted", &list_.notes);
    result_.mutable_notes()->Assign(list_.notes.begin(), list_.notes.end());
    if (!result_.refused()) DivideIntoBatches();
    return std::move(result_);
  }

 private:
  // An address's key, and whether a row marks it as unsubscribed.
  using Seen = std::unordered_map<std::string, bool>;
  struct Entry {
    admin::MailingRecipient recipient;
    size_t line = 0;
    const Seen::value_type* seen = nullptr;
    RowCost cost;
  };

  void Take(const MailingRow& row) {
    constexpr size_t kFramingBytes = 8;
    if (!columns_) columns_.emplace(list_, request_.content(), &refusals_);
    if (!refusals_.empty()) return;
    if (row.unsubscribed_by && !request_.include_unsubscribed()) {
      if (row.address.ok()) seen_[row.address->Key()] = true;
      unsubscribed_[*row.unsubscribed_by].Add(row.line);
      return result_.set_unsubscribed(result_.unsubscribed() + 1);
    }
    if (!row.address.ok())
      return invalid_.Add(row.line, std::string(Message(row.address.status())));
    if (row.cells.size() < columns_->cells_min()) {
      return invalid_.Add(row.line, format("the row ends before column {}, which the template uses",
                                           ListExcerpt(list_.columns[columns_->cells_min() - 1])));
    }
    const auto [seen, is_new] = seen_.emplace(row.address->Key(), false);
    if (!is_new) return result_.set_duplicates(result_.duplicates() + 1);
    if (row.cells.size() < list_.columns.size()) short_rows_.Add(row.line);
    const std::string address(row.address->path.mailbox());
    entries_.push_back(
        {columns_->Recipient(address, row), row.line, &*seen, columns_->cost().Of(address, row)});
    bytes_ += entries_.back().recipient.ByteSizeLong() + kFramingBytes;
    if (bytes_ <= bytes_max_) return;
    refusals_.Add(row.line, format("the recipients and their values exceed {} MiB; split the list, "
                                   "or use the command line",
                                   bytes_max_ >> 20));
  }

  // Several batches for each queue group spread the work evenly.
  void DivideIntoBatches() {
    constexpr size_t kBatchBytesMax = 2 << 20;
    const size_t omitted =
        std::erase_if(entries_, [](const Entry& one) { return one.seen->second; });
    result_.set_duplicates(result_.duplicates() + static_cast<uint32_t>(omitted));
    result_.set_valid(static_cast<uint32_t>(entries_.size()));
    const size_t rows_max = std::clamp<size_t>((entries_.size() + 47) / 48, 250, 10'000);
    std::unordered_map<std::string_view, uint32_t> by_domain;
    admin::ParseListResponse::Batch* batch = nullptr;
    RowCost cost;
    for (size_t bytes = 0; !entries_.empty(); entries_.pop_front()) {
      Entry& entry = entries_.front();
      const size_t row_bytes = entry.recipient.ByteSizeLong();
      cost = {cost.steps + entry.cost.steps, cost.value_bytes + entry.cost.value_bytes};
      if (batch == nullptr || std::cmp_equal(batch->lines_size(), rows_max) ||
          bytes + row_bytes > kBatchBytesMax || cost.steps > kRequestStepsMax ||
          cost.value_bytes > kRequestValueBytesMax) {
        batch = result_.add_batches();
        bytes = 0;
        cost = entry.cost;
      }
      bytes += row_bytes;
      *batch->add_recipients() = std::move(entry.recipient);
      batch->add_lines(static_cast<uint32_t>(entry.line));
      const std::string_view key = entry.seen->first;
      result_.set_largest_domain(
          std::max(result_.largest_domain(), ++by_domain[key.substr(key.rfind('@'))]));
    }
  }

  const admin::ParseListRequest& request_;
  const size_t bytes_max_;
  const ListWording wording_;
  MailingList list_;
  std::optional<MailingColumns> columns_;
  Seen seen_;
  std::deque<Entry> entries_;
  size_t bytes_ = 0;
  std::map<size_t, LineCount> unsubscribed_;  // By column.
  LineCount short_rows_;
  ListProblems invalid_;
  ListProblems refusals_;
  admin::ParseListResponse result_;
};

std::string_view AddressAsWritten(std::string_view cell) {
  const size_t open = cell.rfind('<');
  if (open != std::string_view::npos && cell.ends_with('>')) {
    const std::string_view name = Trimmed(cell.substr(0, open));
    const std::string_view inside = Trimmed(cell.substr(open + 1, cell.size() - open - 2));
    if (!name.contains('@') || name == inside) cell = inside;
  }
  constexpr std::string_view kScheme = "mailto:";
  return StartsWithIgnoringCase(cell, kScheme) ? cell.substr(kScheme.size()) : cell;
}

}  // namespace

void VisitRecipientsAsWritten(const admin::ParseListRequest& request,
                              const std::function<void(const admin::MailingRecipient&)>& visit) {
  MailingList list;
  ListProblems ignored;
  std::optional<MailingColumns> columns;
  std::unordered_set<std::string> seen;
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const auto take = [&](const MailingRow& row) {
    if (list.address_column >= row.cells.size()) return;
    if (!columns) columns.emplace(list, request.content(), &ignored);
    const std::string_view address = AddressAsWritten(row.cells[list.address_column]);
    const std::optional<smtp::Path> path = smtp::ParseMailbox(address, rules).path;
    if (path && !path->domain.empty() && seen.insert(smtp::WrittenAddress{*path}.Key()).second) {
      visit(columns->Recipient(std::string(address), row));
    }
  };
  ReadMailingList(request.list(), {request.column()}, take, &list);
}

admin::ParseListResponse ReadMailingRecipients(const admin::ParseListRequest& request,
                                               size_t bytes_max, const ListWording& wording) {
  return MailingRecipientsReader(request, bytes_max, wording).Read();
}

}  // namespace holdfast::lists
