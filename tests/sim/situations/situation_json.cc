#include "tests/sim/situations/situation_json.h"

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include <array>
#include <map>
#include <string_view>

#include "base/text.h"
#include "tests/sim/situations/targets.h"

namespace holdfast::raft_test {
namespace {

std::string JsonText(std::string_view text) {
  return format("\"{}\"", absl::StrReplaceAll(std::string(text),
                                              {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}}));
}

// Of a number or a bool.
template <typename Value>
std::string JsonValue(Value value) {
  return std::isfinite(static_cast<double>(value)) ? format("{}", value) : "null";
}

std::string JsonObject(const std::map<std::string, std::string>& fields) {
  return format("{{\"{}}}", absl::StrJoin(fields, ", \"", absl::PairFormatter("\": ")));
}

template <typename Values, typename Convert>
std::string JsonArray(const Values& values, Convert convert, const char* separator = ", ") {
  return format("[{}]", absl::StrJoin(values, separator, [&](std::string* out, const auto& value) {
                  *out += convert(value);
                }));
}

std::string SpeedAsJson(const ReceiverSpeed& speed) {
  return JsonObject({{"round_trip", JsonValue(speed.round_trip)}, {"dot", JsonValue(speed.dot)}});
}

std::string FlowAsJson(const Flow& flow, const FlowTarget& target) {
  return JsonObject({{"sender", JsonValue(flow.sender)},
                     {"domain", JsonValue(flow.domain)},
                     {"receiver", JsonValue(flow.receiver())},
                     {"is_bulk", JsonValue(flow.is_bulk)},
                     {"messages", JsonValue(flow.messages)},
                     {"start", JsonValue(flow.start)},
                     {"gap", JsonValue(flow.gap)},
                     {"bound", JsonValue(target.bound)},
                     {"allowed", JsonValue(target.allowed)},
                     {"is_limited", JsonValue(target.is_limited)}});
}

std::string LimitAsJson(const ReceiverLimit& limit) {
  constexpr std::array kKinds = {"rate", "connections", "greylisting"};
  constexpr std::array kScopes = {"address", "account", "sender", "domain"};
  constexpr std::array kStages = {"greeting", "EHLO", "MAIL", "RCPT", "DATA", "dot"};
  return JsonObject({{"kind", JsonText(kKinds.at(static_cast<size_t>(limit.kind)))},
                     {"receiver", JsonValue(limit.receiver)},
                     {"scope", JsonText(kScopes.at(static_cast<size_t>(limit.scope)))},
                     {"subject", JsonValue(limit.subject)},
                     {"stage", JsonText(kStages.at(static_cast<size_t>(limit.stage)))},
                     {"reply", JsonText(limit.reply)},
                     {"rate", JsonValue(limit.rate)},
                     {"burst", JsonValue(limit.burst)},
                     {"connections", JsonValue(limit.connections)},
                     {"delay", JsonValue(limit.delay)},
                     {"part", JsonValue(limit.part)},
                     {"start", JsonValue(limit.from)},
                     {"until", JsonValue(limit.until)}});
}

std::string SituationAsJson(const Situation& situation) {
  const std::vector<FlowTarget> targets = TargetsOf(situation);
  size_t number = 0;
  const auto flow_as_json = [&](const Flow& flow) { return FlowAsJson(flow, targets[number++]); };
  return JsonObject({{"name", JsonText(situation.name)},
                     {"has_smarthost", JsonValue(situation.has_smarthost)},
                     {"connections_max", JsonValue(situation.connections_max)},
                     {"nodes", JsonValue(situation.nodes)},
                     {"receivers", JsonArray(situation.receivers, SpeedAsJson)},
                     {"flows", JsonArray(situation.flows, flow_as_json)},
                     {"limits", JsonArray(situation.limits, LimitAsJson)},
                     {"replies_per_100_max", JsonValue(situation.replies_per_100_max)}});
}

}  // namespace

std::string SituationsAsJson(const std::vector<Situation>& situations) {
  return JsonArray(situations, SituationAsJson, ",\n");
}

}  // namespace holdfast::raft_test
