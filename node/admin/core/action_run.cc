#include "node/admin/core/action_run.h"

#include <charconv>
#include <utility>

#include "base/text.h"
#include "proto/admin.pb.h"

namespace holdfast::node {
namespace {

constexpr int kIdsNamedMax = 10;

std::string CountOf(uint64_t count, std::string_view noun) {
  return format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string_view StateName(admin::MessageState state) {
  switch (state) {
    case admin::ACTIVE:
      return "active";
    case admin::DEFERRED:
      return "deferred";
    case admin::HELD:
      return "held";
    case admin::IN_DOUBT:
      return "in-doubt";
    default:
      return "";
  }
}

// Consumes a number and the separator after it.
template <typename Number>
bool TakeNumber(std::string_view* text, char behind, Number* number) {
  const char* const end = text->data() + text->size();
  const auto [rest, error] = std::from_chars(text->data(), end, *number);
  if (error != std::errc() || rest == end || *rest != behind) return false;
  text->remove_prefix(static_cast<size_t>(rest - text->data()) + 1);
  return true;
}

}  // namespace

ActionRun ActionRun::Take(std::string* cursor) {
  std::string_view rest = *cursor;
  ActionRun run;
  if (!TakeNumber(&rest, '.', &run.begun_us) || !TakeNumber(&rest, '.', &run.messages) ||
      !TakeNumber(&rest, '/', &run.recipients)) {
    return {};
  }
  *cursor = std::string(rest);
  return run;
}

std::string ActionRun::ToCursor(const std::string& cursor) const {
  return begun_us == 0 ? cursor : format("{}.{}.{}/{}", begun_us, messages, recipients, cursor);
}

std::string ActionRun::Detail(const std::string& choice, uint64_t unsure) const {
  if (unsure > 0 && messages == 0)
    return format("{}: up to {}", choice, CountOf(unsure, "message"));
  return format("{}: {}, {}{}", choice, CountOf(messages, "message"),
                CountOf(recipients, "recipient"),
                unsure == 0 ? "" : format(", and up to {} more", CountOf(unsure, "message")));
}

std::string ChoiceText(const admin::QueueActionRequest& request) {
  std::string text;
  const auto add = [&text](std::string_view option, const std::string& value) {
    if (!value.empty()) text += format("{}{} {}", text.empty() ? "" : " ", option, value);
  };
  for (int i = 0; i < request.queue_ids_size() && i < kIdsNamedMax; ++i) {
    text += (i == 0 ? "" : " ") + request.queue_ids(i);
  }
  if (request.queue_ids_size() > kIdsNamedMax) {
    text += format(" and {} more", request.queue_ids_size() - kIdsNamedMax);
  }
  const admin::QueueFilter& filter = request.filter();
  if (filter.all()) text += "--all";
  add("--destination", filter.destination());
  add("--next-hop", filter.next_hop());
  add("--sender", filter.sender());
  add("--recipient", filter.recipient());
  add("--user", filter.user());
  add("--client", filter.client());
  add("--state", std::string(StateName(filter.state())));
  if (filter.age_seconds_min() != 0) add("--older-than", format("{}s", filter.age_seconds_min()));
  if (filter.age_seconds_max() != 0) add("--newer-than", format("{}s", filter.age_seconds_max()));
  if (filter.quarantined()) text += text.empty() ? "--quarantined" : " --quarantined";
  add("--to", request.to_destination());
  return request.purge() ? text + " --purge" : text;
}

}  // namespace holdfast::node
