// node/runtime/store/divergence_file.h
// The file `diverged` in the data directory lists the peers whose history differs from this
// node's (raft/host/history_check.h), one a line: the node ID, a space, and the evidence. It keeps
// the nodes apart after restarts, when their logs may no longer contain the evidence.
// Threads: any; one writer at a time.
#pragma once

#include <string>

#include "base/status.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

// Reads the file, if there is one, into `options`, and has the host write new findings to it.
// kDataLoss: a malformed line.
absl::Status UseDivergenceFile(const std::string& data_dir, raft::GroupHostOptions* options);

}  // namespace holdfast::node
