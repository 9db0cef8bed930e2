#include "node/runtime/dispatch/unit_views.h"

#include <utility>
#include <variant>

#include "base/check.h"
#include "queue/state/rows.h"

namespace holdfast::node {

UnitViews::View UnitViews::Show(const queue::TablesReader& rows, const queue::UnitKey& key,
                                absl::Time now) {
  const std::shared_ptr<queue::MessageView> view = cache_.Find(key.queue_id);
  if (view == nullptr || key.unit >= view->units.size()) return ShowAll(rows, key.queue_id, now);
  absl::StatusOr<queue::rows::UnitRow> row = queue::ReadUnit(rows, key);
  if (!row.ok()) return ShowAll(rows, key.queue_id, now);
  queue::UnitView& unit = view->units[key.unit];
  unit.row = *std::move(row);
  unit.ended = unit.row.recipients_open() == 0;
  unit.in_doubt = unit.row.has_intent();
  return view;
}

UnitViews::View UnitViews::ShowAll(const queue::TablesReader& rows, const queue::QueueId& id,
                                   absl::Time now) {
  absl::StatusOr<queue::MessageView> read = queue::ShowMessage(rows, id, now);
  if (!read.ok()) {
    HOLDFAST_CHECK(read.status().code() != absl::StatusCode::kDataLoss) << read.status();
    cache_.Forget(id);
    return nullptr;
  }
  auto view = std::make_shared<queue::MessageView>(*std::move(read));
  cache_.Keep(id, view->row, view);
  return view;
}

void UnitViews::OnEvents(const std::vector<queue::Event>& events) {
  for (const queue::Event& event : events) {
    if (const auto* ended = std::get_if<queue::MessageEnded>(&event)) {
      cache_.Forget(ended->queue_id);
    } else if (const auto* held = std::get_if<queue::MessageHeld>(&event)) {
      cache_.Forget(held->message.queue_id);
    } else if (const auto* released = std::get_if<queue::MessageReleased>(&event)) {
      cache_.Forget(released->message.queue_id);
    }
  }
}

}  // namespace holdfast::node
