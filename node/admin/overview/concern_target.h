// node/admin/overview/concern_target.h
// The typed target of a concern, from which the console makes links and buttons.
// Threads: pure functions.
#pragma once

#include <string_view>

#include "proto/overview.pb.h"

namespace holdfast::node {

void SetTarget(admin::ConcernTarget::Kind kind, std::string_view name, admin::Concern* concern);

// For concerns that arrive as text, also from other nodes and versions: derives the target from the
// command, or else from the subject. The default is the cluster.
void InferTarget(admin::Concern* concern);

}  // namespace holdfast::node
