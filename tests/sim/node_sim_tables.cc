// The part of NodeSim that decides whether a run uses the replicated tables.
#include "tests/sim/node_sim.h"

#include "node/replication/control/features.h"

namespace holdfast::raft_test {

// With a generator of its own, so that other seeds stay as they are.
void NodeSim::DrawTables() {
  using Tables = NodeSimOptions::Tables;
  // These clusters are raised to the minimum level, and stay there.
  if (options_.seed % 3 == 1) cluster_->first_level = node::kFirstFeatureLevel;
  const bool drawn = options_.seed >= NodeSimOptions::kTablesFromSeed && options_.seed % 20 == 3;
  if (options_.tables == Tables::kBySeed && !drawn) return;
  if (partial_kind_ != PartialKind::kNone) return;
  Random rng(options_.seed ^ 0x7461626C6573);
  // A node that was away for a moment needs a snapshot.
  host_options_.log_entries_kept = rng.Between(4, 40);
  host_options_.snapshots.log_kept_times = 8;
  host_options_.snapshots.rows_bytes = rng.Between(1000, 50'000);
  cluster_->tables.load_idle_max = absl::Seconds(8);
  tables_ = std::make_unique<MailTables>(Shared(), rng.Next(), nodes_,
                                         options_.tables == Tables::kLoseRows);
  tables_->Begin();
  const bool skips_outage = options_.tables == Tables::kHostWithoutOutage;
  const bool hosts = options_.tables == Tables::kHost || skips_outage ||
                     (options_.tables == Tables::kBySeed && options_.seed % 40 == 23);
  if (!hosts) return;
  cluster_->verifies = true;
  hosted_ =
      std::make_unique<MailHosted>(MailHosted::Parts{Shared(), nodes_, *remotes_, *mail_checker_,
                                                     [this] { return DrawPolicy(); }},
                                   rng.Next(), skips_outage);
  hosted_->Begin();
}

}  // namespace holdfast::raft_test
