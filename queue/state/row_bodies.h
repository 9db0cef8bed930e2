// queue/state/row_bodies.h
// Which bodies a group's rows keep alive: those of messages, of chunks whose submission has not
// ended, of kept copies, and the templates and batches of mailings. A replica that pulls rows from
// another one learns so which it needs.
// Threads: any; reads nothing but the rows.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/status.h"
#include "queue/state/queue_types.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

// In an order that the rows decide; each body once, for no two rows have the same. Reads page by
// page, and visits between pages, so that the visitor may take its time; rows that change meanwhile
// may be missed. False from the visitor ends it. kDataLoss, kUnimplemented: a row can't be
// understood.
absl::Status VisitRowBodies(const TablesReader& rows,
                            const std::function<bool(const BodyRef&)>& visit);
// The same, with the key of the row that owns the body.
using OwnedBodyVisitor = std::function<bool(const std::string& row_key, const BodyRef&)>;
absl::Status VisitOwnedBodies(const TablesReader& rows, const OwnedBodyVisitor& visit);

// For a key from VisitOwnedBodies(). Whether the row still exists and owns the body.
bool RowOwnsBody(const TablesReader& rows, const std::string& row_key, const BodyRef& body);
// The message whose content the row owns, which may have left the queue. nullopt for a mailing or
// an unfinished submission.
std::optional<QueueId> MessageOfRow(const TablesReader& rows, const std::string& row_key);

}  // namespace holdfast::queue
