// node/admin/core/problem_kinds.h
// What follows from the kind of a Problem (node/common/problem.h), and its forms in the admin API.
// `ops/dev reference` copies the table into docs/reference/problems.md.
// Threads: pure functions.
#pragma once

#include <span>
#include <string_view>

#include "node/common/error_detail.h"
#include "node/common/problem.h"
#include "proto/overview.pb.h"
#include "proto/problems.pb.h"

namespace holdfast::node {

struct ProblemTraits {
  enum Origin : uint8_t {
    kOwnNode,  // A node finds it in itself, and its heartbeats carry it.
    kNodes,    // SummarizeNodes() derives it from the cluster's status.
    kMail,     // The overview derives it, with the figures of the affected mail.
    kRecords,  // Every node finds it in the replicated state.
  };
  Problem::Kind kind;
  std::string_view name;  // For programs, so it never changes.
  Origin origin;
  admin::Mood mood;  // The least.
  admin::ConcernTarget::Kind target;
  std::string_view subject;  // Of a problem without a target.
  std::string_view meaning;
  std::string_view advice;  // May be empty.
};

std::span<const ProblemTraits> AllProblemKinds();
const ProblemTraits& TraitsOf(Problem::Kind kind);

admin::NodeProblem ProblemMessage(const Problem& problem);
// An unknown kind becomes kOther.
Problem ProblemOfNode(uint64_t node_id, const admin::NodeProblem& message);

// Returns the new concern, to which the caller may add its start, a higher mood or other advice.
admin::Concern& AddConcern(const Problem& problem, admin::OverviewResponse* response);

}  // namespace holdfast::node
