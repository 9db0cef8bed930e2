#include "node/bulk/templates/template_store.h"

#include <algorithm>
#include <optional>

#include "base/awaited.h"
#include "base/text.h"
#include "node/replication/control/records.h"
#include "node/replication/tables/table_store.h"
#include "node/security/auth/users.h"
#include "smtp/compose/header_writer.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kTemplateTable = "templates";

absl::StatusOr<StoredTemplate> TemplateInRow(const TableRow& row) {
  StoredTemplate stored;
  if (stored.ParseFromString(row.value)) return stored;
  return absl::DataLossError("a stored template is damaged");
}

}  // namespace

absl::Status NoSuchTemplate(std::string_view name) {
  return MakeStatus(absl::StatusCode::kNotFound, "there is no template named {}",
                    smtp::Excerpt(name));
}

absl::Status DropTemplates(TableStore& tables, std::string_view id_scope, absl::Time deadline) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<TableList> list,
                            tables.reader().FindList(kTemplateTable, id_scope));
  if (!list) return absl::OkStatus();
  TableBatch batch;
  batch.Drop(kTemplateTable, id_scope);
  return tables.WriteAndWait(std::move(batch), deadline);
}

absl::Status TemplateStore::AwaitCurrent() const {
  const Awaited<absl::Status> current;
  parts_.tables.ReadCurrent(current.Callback());
  return current.Wait();
}

std::string TemplateStore::ListOf(std::string_view user) const {
  return UserIdScope(*parts_.records.Current(), user);
}

absl::StatusOr<StoredTemplate> TemplateStore::GetHere(std::string_view user,
                                                      std::string_view name) const {
  const absl::StatusOr<std::string> key = CheckedTemplateName(name);
  if (!key.ok()) return NoSuchTemplate(name);
  HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found,
                            parts_.tables.reader().Find(kTemplateTable, ListOf(user), *key));
  if (!found.row) return NoSuchTemplate(name);
  return TemplateInRow(*found.row);
}

absl::StatusOr<StoredTemplate> TemplateStore::Get(std::string_view user,
                                                  std::string_view name) const {
  HOLDFAST_RETURN_IF_ERROR(AwaitCurrent());
  return GetHere(user, name);
}

absl::StatusOr<std::vector<StoredTemplate>> TemplateStore::List(std::string_view user) const {
  HOLDFAST_RETURN_IF_ERROR(AwaitCurrent());
  std::vector<StoredTemplate> all;
  const auto add = [&all](const TableRow& row) -> absl::Status {
    HOLDFAST_ASSIGN_OR_RETURN(StoredTemplate stored, TemplateInRow(row));
    stored.clear_text();
    stored.clear_html();
    all.push_back(stored);  // A copy, because a cleared string keeps its memory.
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(parts_.tables.reader().ForEachRow(kTemplateTable, ListOf(user), add));
  return all;
}

TemplateLookup TemplateStore::LookupFor(std::string user) const {
  return [this, user = std::move(user)](std::string_view name) -> absl::StatusOr<StoredTemplate> {
    const absl::Status current = AwaitCurrent();
    absl::StatusOr<StoredTemplate> stored = GetHere(user, name);
    if (absl::IsNotFound(stored.status())) {
      HOLDFAST_RETURN_IF_ERROR(current);
      return UnknownTemplate(name);
    }
    if (!stored.ok() || !stored->text().empty() || !stored->html().empty()) return stored;
    return MakeStatus(absl::StatusCode::kInvalidArgument, "template: {} has no content yet",
                      smtp::Excerpt(name));
  };
}

absl::StatusOr<StoredTemplate> TemplateStore::TryChange(std::string_view user,
                                                        const std::string& name,
                                                        bool provider_dialect, const Edit& edit,
                                                        absl::Time deadline) {
  HOLDFAST_RETURN_IF_ERROR(AwaitCurrent());
  const std::string list = ListOf(user);
  HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found,
                            parts_.tables.reader().Find(kTemplateTable, list, name));
  const int64_t now_us = absl::ToUnixMicros(parts_.clock.Now());
  StoredTemplate stored;
  stored.set_name(name);
  stored.set_created_us(now_us);
  if (found.row) {
    HOLDFAST_ASSIGN_OR_RETURN(stored, TemplateInRow(*found.row));
  }
  HOLDFAST_RETURN_IF_ERROR(edit(stored, /*is_new=*/!found.row));
  stored.set_updated_us(now_us);
  HOLDFAST_RETURN_IF_ERROR(CheckStoredTemplate(stored, provider_dialect));
  if (!found.row && found.list && found.list->rows >= kTemplatesPerUserMax) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "a user has at most {} templates; delete one first", kTemplatesPerUserMax);
  }
  TableBatch batch;
  if (found.row) {
    batch.Expect(kTemplateTable, list, name, found.row->version);
  } else {
    batch.ExpectList(kTemplateTable, list, found.list ? found.list->version : 0);
  }
  batch.Put(kTemplateTable, list, name, stored.SerializeAsString());
  HOLDFAST_RETURN_IF_ERROR(parts_.tables.WriteAndWait(std::move(batch), deadline));
  return stored;
}

absl::StatusOr<StoredTemplate> TemplateStore::Change(std::string_view user, std::string_view name,
                                                     bool provider_dialect, const Edit& edit,
                                                     absl::Time deadline) {
  HOLDFAST_RETURN_IF_ERROR(parts_.may_grow());
  HOLDFAST_ASSIGN_OR_RETURN(const std::string key, CheckedTemplateName(name));
  while (true) {
    absl::StatusOr<StoredTemplate> stored = TryChange(user, key, provider_dialect, edit, deadline);
    // kAborted: another request has changed the row or the list meanwhile.
    if (!absl::IsAborted(stored.status()) || parts_.clock.Now() > deadline) return stored;
  }
}

absl::Status TemplateStore::Remove(std::string_view user, std::string_view name,
                                   absl::Time deadline) {
  HOLDFAST_ASSIGN_OR_RETURN(const StoredTemplate stored, Get(user, name));
  TableBatch batch;
  batch.Delete(kTemplateTable, ListOf(user), stored.name());
  return parts_.tables.WriteAndWait(std::move(batch), deadline);
}

}  // namespace holdfast::node
