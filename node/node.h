// node/node.h
// Node is the process around a Relay. Its parts:
//
//   peers                                                                other nodes
//   store, contexts (raft, storage, apply), state machines, group host   consensus and queue
//   io threads, attempt runner                                           mail out
//   listener                                                             mail in
//   http server, admin service                                           people
//
// Threads:  Bind(), Start(), Stop() from one thread, in this order, once each. ReloadCertificates()
//           from any.
// Lifetime: the clock outlives it.
// Errors:   Bind(): an address in use, with the setting's name. Start(): kFailedPrecondition for a
//           locked data directory or one of another cluster's node, kUnimplemented for one of
//           another format or a feature level that this build does not speak, kInvalidArgument for
//           a bad seed policy or TLS files, kDataLoss for contradictions on disk.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/status.h"
#include "node/config/settings.h"
#include "node/http/console/console_files.h"
#include "node/replication/control/feature_level.h"

namespace holdfast::node {

// What a node knows of its process.
struct NodeProcess {
  std::string config_file;  // Empty: none.
  // Has the process stop the node and exit for a restart. From any thread; does not block.
  std::function<void()> restart;
  std::span<const ConsoleFile> console_files;
  // As `restart`, but without a supervisor, if the process still has the rights of its start.
  std::function<void()> reexecute;
  std::string config_text = {};            // The node file in effect, with the cluster's settings.
  std::function<bool()> has_started = {};  // Whether Start() has succeeded. From any thread.
};

class Node {
 public:
  // `levels`: what the build speaks.
  Node(const NodeSettings& settings, const Clock& clock, LevelRange levels, NodeProcess process);
  ~Node();  // Stop().
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Binds the SMTP ports: all that may need root. Creates nothing on disk.
  absl::Status Bind();

  // Opens or creates the store, starts everything, and returns once mail is accepted; a node with
  // peers returns once it takes part, and accepts mail when a majority does. Waits for the other
  // nodes of a new cluster until `give_up` says true (kCancelled).
  absl::Status Start(const std::function<bool()>& give_up);

  // No new connections; running transactions and attempts past their dot finish, up to the drain
  // deadline; then everything is synced and closed. Idempotent.
  void Stop();

  // Reads the SMTP certificate and key again. OK without certificates.
  absl::Status ReloadCertificates();

  // Warns, in the log and in the status, of an edit of the policy file that was not applied. After
  // Start(), on its thread.
  void CheckPolicyFile();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

// Whether the process stays up while it cannot use its store, as it does under a supervisor.
bool WaitsForRepair();

// Compares two valid node files. Names the top-level settings that differ and need a restart to
// take effect, comma separated; "" if none.
std::string SettingsThatNeedRestart(const std::string& running_text,
                                    const std::string& wanted_text);

}  // namespace holdfast::node
