#include "node/replication/env/node_env.h"

#include "node/replication/groups/fresh_rows.h"

namespace holdfast::node {

FreshRows FreshRowsOf(const NodeEnv& env) {
  return FreshRows({env.groups, env.peers, env.clock, env.self});
}

}  // namespace holdfast::node
