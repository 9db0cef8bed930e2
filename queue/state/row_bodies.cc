#include "queue/state/row_bodies.h"

#include <algorithm>
#include <string>
#include <vector>

#include "proto/mailing_rows.pb.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/mailing_ledger.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

constexpr size_t kPageRows = 256;
// Shared content comes last, so that a body that a message hands to it meanwhile is not missed.
constexpr KeyFamily kFamiliesWithBodies[] = {KeyFamily::kMessage, KeyFamily::kChunk,
                                             KeyFamily::kMailing, KeyFamily::kMailingBatch,
                                             KeyFamily::kSharedContent};

absl::Status AddBodies(KeyFamily family, std::string_view value, std::vector<BodyRef>& bodies) {
  if (family == KeyFamily::kMessage) {
    rows::MessageRow row;
    HOLDFAST_RETURN_IF_ERROR(DecodeRow(value, &row));
    if (row.shares_content() || HasTemplate(row)) return absl::OkStatus();
    for (const rows::BodyRefRow& body : row.bodies()) bodies.push_back(FromRow(body));
    return absl::OkStatus();
  }
  if (family == KeyFamily::kSharedContent) {
    rows::SharedContentRow row;
    HOLDFAST_RETURN_IF_ERROR(DecodeRow(value, &row));
    for (const rows::BodyRefRow& body : row.bodies()) bodies.push_back(FromRow(body));
    return absl::OkStatus();
  }
  if (family == KeyFamily::kMailing) {
    rows::MailingRow row;
    HOLDFAST_RETURN_IF_ERROR(DecodeRow(value, &row));
    for (const rows::BodyRefRow& body : row.template_bodies()) bodies.push_back(FromRow(body));
    return absl::OkStatus();
  }
  if (family == KeyFamily::kMailingBatch) {
    rows::BatchRow row;
    HOLDFAST_RETURN_IF_ERROR(DecodeRow(value, &row));
    for (const rows::BatchRow::Part& part : row.parts()) bodies.push_back(FromRow(part.body()));
    return absl::OkStatus();
  }
  rows::ChunkRow row;
  HOLDFAST_RETURN_IF_ERROR(DecodeRow(value, &row));
  if (row.has_body()) bodies.push_back(FromRow(row.body()));
  return absl::OkStatus();
}

// False: the visitor has enough.
absl::StatusOr<bool> VisitFamilyBodies(KeyFamily family, const TablesReader& rows,
                                       const OwnedBodyVisitor& visit) {
  const KeyRange range = PrefixRange(FamilyPrefix(family));
  std::string from = range.from;
  while (true) {
    absl::Status bad;
    std::vector<BodyRef> bodies;
    std::vector<std::string> owners;
    const ScanEnd end =
        rows.Scan(from, range.to, kPageRows, [&](std::string_view key, std::string_view value) {
          bad = AddBodies(family, value, bodies);
          from.assign(key);
          owners.resize(bodies.size(), from);
          return bad.ok();
        });
    HOLDFAST_RETURN_IF_ERROR(bad);
    HOLDFAST_RETURN_IF_ERROR(rows.status());
    for (size_t i = 0; i < bodies.size(); ++i) {
      if (!visit(owners[i], bodies[i])) return false;
    }
    if (end.complete) return true;
    from.push_back('\0');  // The first key behind the last one seen.
  }
}

}  // namespace

absl::Status VisitRowBodies(const TablesReader& rows,
                            const std::function<bool(const BodyRef&)>& visit) {
  return VisitOwnedBodies(rows,
                          [&](const std::string&, const BodyRef& body) { return visit(body); });
}

bool RowOwnsBody(const TablesReader& rows, const std::string& row_key, const BodyRef& body) {
  const std::optional<std::string> value = rows.Get(row_key);
  std::vector<BodyRef> bodies;
  for (const KeyFamily family : kFamiliesWithBodies) {
    if (!value || !row_key.starts_with(FamilyPrefix(family))) continue;
    if (!AddBodies(family, *value, bodies).ok()) return false;
  }
  return std::ranges::any_of(bodies, [&](const BodyRef& one) {
    return one.index == body.index && one.term == body.term && one.ordinal == body.ordinal;
  });
}

std::optional<QueueId> MessageOfRow(const TablesReader& rows, const std::string& row_key) {
  const std::string messages = FamilyPrefix(KeyFamily::kMessage);
  if (row_key.starts_with(messages)) return QueueId::Parse(row_key.substr(messages.size()));
  if (!row_key.starts_with(FamilyPrefix(KeyFamily::kSharedContent))) return std::nullopt;
  rows::SharedContentRow row;
  if (!DecodeRow(rows.Get(row_key).value_or(""), &row).ok()) return std::nullopt;
  return QueueId::Parse(row.queue_id());
}

absl::Status VisitOwnedBodies(const TablesReader& rows, const OwnedBodyVisitor& visit) {
  for (const KeyFamily family : kFamiliesWithBodies) {
    HOLDFAST_ASSIGN_OR_RETURN(const bool more, VisitFamilyBodies(family, rows, visit));
    if (!more) break;
  }
  return absl::OkStatus();
}

}  // namespace holdfast::queue
