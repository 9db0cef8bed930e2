#include "node/runtime/store/salvage_lists.h"

#include <algorithm>
#include <fstream>
#include <utility>

#include "base/text.h"
#include "node/inbound/api/json_writer.h"
#include "node/lists/csv_rows.h"
#include "node/lists/mailing_list.h"
#include "smtp/compose/variables.h"

namespace holdfast::node {
namespace {

void WriteVariable(smtp::Value value, JsonWriter& json) {
  if (value.kind == smtp::ValueKind::kObject) {
    json.BeginObject();
    while (const auto one = smtp::TakeMember(value.bytes)) {
      WriteVariable(one->value, json.Key(one->name));
    }
    json.End();
  } else if (value.kind == smtp::ValueKind::kList) {
    json.BeginArray();
    while (const auto one = smtp::TakeValue(value.bytes)) WriteVariable(*one, json);
    json.End();
  } else if (value.kind == smtp::ValueKind::kText) {
    json.Text(value.bytes);
  } else if (value.kind == smtp::ValueKind::kNumber) {
    json.Raw(value.bytes);
  } else if (value.kind == smtp::ValueKind::kNull) {
    json.Null();
  } else {
    json.Flag(value.kind == smtp::ValueKind::kTrue);
  }
}

// False and null become empty text, which is also false in a template's section.
std::string VariableCell(const smtp::Value& value) {
  if (value.kind == smtp::ValueKind::kNull || value.kind == smtp::ValueKind::kFalse) return "";
  if (value.kind == smtp::ValueKind::kText) return std::string(value.bytes);
  JsonWriter json;
  WriteVariable(value, json);
  return json.Take();
}

// RFC 4180, without the line ending.
std::string CsvRow(const std::vector<std::string>& cells) {
  std::string row;
  for (const std::string& cell : cells) {
    row += row.empty() ? "\"" : ",\"";
    for (const char c : lists::WithFormulaGuards(cell)) row.append(c == '"' ? 2 : 1, c);
    row += '"';
  }
  return row;
}

std::string PendingRowsName(std::string_view list) { return format("{}.partial", list); }

}  // namespace

void SalvagedLists::Describe(const command::MailingDefinition& definition,
                             const command::MailingState& state) {
  salvage::Mailing& known = mailings_[definition.id()].description;
  *known.mutable_definition() = definition;
  if (state.version() >= known.state().version()) *known.mutable_state() = state;
}

void SalvagedLists::AddTemplate(const std::string& mailing, std::string_view compiled) {
  if (std::exchange(mailings_[mailing].has_template, true)) return;
  files_.Append(format("mailings/{}.template", mailing), compiled);
}

void SalvagedLists::Add(const std::string& mailing, const std::string& suffix,
                        const command::MailingRecipient& recipient) {
  const std::string name = format("mailings/{}{}.csv", mailing, suffix);
  List& list = mailings_[mailing].lists[name];
  std::vector<std::string> cells(list.columns.size());
  const auto set = [&](std::string_view column, std::string cell) {
    const auto at = static_cast<size_t>(
        std::find(list.columns.begin(), list.columns.end(), column) - list.columns.begin());
    if (at == list.columns.size()) list.columns.emplace_back(column);
    cells.resize(list.columns.size());
    cells[at] = std::move(cell);
  };
  std::string_view fields = recipient.variables();
  smtp::Value variables = smtp::TakeValue(fields).value_or(smtp::Value());
  while (const auto field = smtp::TakeMember(fields)) {
    set(field->name.empty() ? "name" : format("header:{}", field->name),
        VariableCell(field->value));
  }
  while (const auto one = smtp::TakeMember(variables.bytes)) {
    set(one->name, VariableCell(one->value));
  }
  if (!recipient.metadata().empty()) set("holdfast:metadata", recipient.metadata());
  cells[0] = recipient.address();
  const auto needs_guard = [](const std::string& cell) {
    return lists::WithFormulaGuards(cell) != cell;
  };
  if (std::ranges::any_of(cells, needs_guard) || std::ranges::any_of(list.columns, needs_guard)) {
    set(lists::kGuardedColumn, "");
  }
  const std::string row = CsvRow(cells);
  files_.Append(PendingRowsName(name), format("{} {}{}", cells.size(), row.size(), row));
  ++list.rows;
}

void SalvagedLists::Write(const std::string& name, const List& list) {
  std::ifstream pending(files_.PathOf(PendingRowsName(name)), std::ios::binary);
  files_.Append(name, CsvRow(list.columns).append("\r\n"));
  for (uint32_t i = 0; i < list.rows; ++i) {
    size_t cells = 0;
    size_t bytes = 0;
    pending >> cells >> bytes;
    std::string row(bytes, '\0');
    pending.read(row.data(), static_cast<std::streamsize>(bytes));
    if (!files_.Check(pending.good(), name)) return;
    files_.Append(name, row.append(list.columns.size() - cells, ',').append("\r\n"));
  }
}

void SalvagedLists::Finish(salvage::Report* report) {
  for (const auto& [id, mailing] : mailings_) {
    const command::MailingState& state = mailing.description.state();
    const bool is_cancelled = state.phase() == command::MailingState::CANCELLED;
    if (!is_cancelled && state.finished_us() == 0 && mailing.batches.size() < state.batches()) {
      report->add_problems(
          format("the list of mailing {} is incomplete: this node has {} of {} batches", id,
                 mailing.batches.size(), state.batches()));
    }
    if (mailing.lists.empty()) continue;
    files_.WriteJson(format("mailings/{}.json", id), mailing.description);
    for (const auto& [name, list] : mailing.lists) {
      if (!is_cancelled) {
        Write(name, list);
        report->set_mailing_recipients(report->mailing_recipients() + list.rows);
      }
      files_.Remove(PendingRowsName(name));
    }
  }
}

}  // namespace holdfast::node
