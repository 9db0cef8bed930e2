// `holdfast pool ...`: source addresses of mail in streams.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <set>
#include <string>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/pools.grpc.pb.h"

namespace holdfast::cli {
namespace {

std::string PoolReceiverText(const admin::PoolReceiverState& state) {
  if (state.has_paused_until()) {
    return format("paused until {}: {}",
                  state.pause_is_tested() ? "a trial succeeds" : TimeText(state.paused_until()),
                  state.reason());
  }
  if (state.rate_percent() < 100) {
    return format("throttled to {} %: {}", state.rate_percent(), state.reason());
  }
  return state.allowance_today() > 0 ? "warming up" : "ok";
}

void PrintPoolAddresses(const admin::PoolListResponse& response, const MemberNames& names,
                        std::ostream& out) {
  Table table({{"POOL"},
               {"ADDRESS"},
               {"EHLO NAME"},
               {"NODE"},
               {"SENT TODAY", Align::kRight},
               {"DEFERRED", Align::kRight},
               {"STATE"}});
  for (const admin::PoolState& pool : response.pools()) {
    for (const admin::PoolAddressState& one : pool.addresses()) {
      std::vector<std::string> nodes;
      for (const uint64_t id : one.node_ids()) nodes.push_back(names.Of(id));
      table.AddRow({pool.name().empty() ? "(nodes)" : pool.name(), one.ip(), Shown(one.ehlo_name()),
                    nodes.empty() ? "-" : format("{}", fmt::join(nodes, ", ")),
                    CountText(one.sent_today()), CountText(one.deferred_today()),
                    one.problem().empty() ? "ok" : format("not used: {}", one.problem())});
    }
  }
  table.Print(out);
}

void PrintPoolReceivers(const admin::PoolListResponse& response, std::ostream& out) {
  Table table({{"ADDRESS"},
               {"RECEIVER"},
               {"SENT TODAY", Align::kRight},
               {"ALLOWANCE", Align::kRight},
               {"DEFERRED", Align::kRight},
               {"STATE"}});
  std::set<std::string> listed;  // A node's own address may be in a pool too.
  for (const admin::PoolState& pool : response.pools()) {
    for (const admin::PoolAddressState& address : pool.addresses()) {
      if (address.receivers().empty() || !listed.insert(address.ip()).second) continue;
      for (const admin::PoolReceiverState& one : address.receivers()) {
        table.AddRow({address.ip(), Shown(one.receiver()), CountText(one.sent_today()),
                      one.allowance_today() == 0 ? "-" : CountText(one.allowance_today()),
                      CountText(one.deferred_today()), ReasonText(PoolReceiverText(one))});
      }
    }
  }
  if (listed.empty()) return;
  out << '\n';
  table.Print(out);
}

}  // namespace

void AddPool(CLI::App& app, Session& session) {
  CLI::App* const pool = app.add_subcommand("pool", "Show IP pools");
  pool->require_subcommand(1);
  pool->footer("Examples:\n  holdfast pool list");
  CLI::App* const verb = pool->add_subcommand(
      "list", "List source addresses with their nodes, traffic, warm-up and throttling");
  const auto request = std::make_shared<admin::PoolListRequest>();
  verb->add_option_function<uint32_t>(
          "--limit,--receivers",
          [request](const uint32_t& count) { request->set_receivers_max(count); },
          "number of receivers to list for each address; default: 10")
      ->check(CLI::Range(1, 1000));
  verb->footer(
      "The counts cover mail in streams since midnight UTC. Streams without a pool use the\n"
      "addresses listed as (nodes).\n"
      "Examples:\n"
      "  holdfast pool list\n"
      "  holdfast pool list --limit 100 --output json");
  session.OnRun(verb, [&session, request] {
    session.Show(&admin::Pools::Stub::PoolList, *request, [&](const auto& response) {
      PrintPoolAddresses(response, session.Names(), session.out());
      PrintPoolReceivers(response, session.out());
    });
  });
}

}  // namespace holdfast::cli
