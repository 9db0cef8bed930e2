// ops/cli/apply/cluster_file.h
// Reads and writes the text of a cluster file (proto/cluster_file.proto). The policy stays text, so
// that it keeps its comments and is judged by the node.
// Threads: thread-compatible; pure. Errors: collected in problems(), with their places.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "proto/cluster_file.pb.h"

namespace holdfast::cli {

class ClusterFile {
 public:
  // Checks what does not depend on the cluster, and brings values into the form that nodes store.
  explicit ClusterFile(std::string_view bytes);
  ClusterFile(const ClusterFile&) = delete;
  ClusterFile& operator=(const ClusterFile&) = delete;

  // Meaningful only without problems. Its policy is absent or empty.
  const config::ClusterFile& content() const { return content_; }
  // The inside of the policy block, as it is to be stored.
  std::string PolicyText() const;
  // The same with the lines and columns that it has in the file.
  const std::string& policy_in_place() const { return policy_in_place_; }

  // `text` at a field of `entry`, which is content() or a part of it; at `entry` itself if it lacks
  // that field. Other messages have no place.
  node::ConfigProblem At(const google::protobuf::Message& entry, const std::string& field,
                         std::string text, int index = 0) const;
  const std::vector<node::ConfigProblem>& problems() const { return problems_; }

 private:
  class Parser;

  config::ClusterFile content_;
  std::string policy_in_place_;
  // The empty name stands for the message itself.
  std::map<std::pair<const void*, std::string>, std::vector<node::ConfigProblem>> places_;
  std::vector<node::ConfigProblem> problems_;
};

// Tells a cluster file from a policy, by its first field that only one of them has.
bool IsClusterFile(std::string_view text);

// `content` has no policy. Webhook URLs are left out, because any part of one may be a token.
std::string ClusterFileText(config::ClusterFile content, std::string_view policy);

}  // namespace holdfast::cli
