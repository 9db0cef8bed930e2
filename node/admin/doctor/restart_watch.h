// node/admin/doctor/restart_watch.h
// RestartWatch reports what is wrong on this node now, but would show only after its next restart:
// open connections outlive their certificates, and bound ports their addresses and the node file.
// A fault is reported once it has lasted for a few seconds, because files are replaced one by one.
//
//   kPeerCertificate   the cluster's TLS files are unusable, or the CA file does not accept this
//                      node's certificate, or the one that a peer has on its disk
//   kNextStartFails    the node file or a file named there is invalid, or an address is unusable
//
// Threads:  thread-safe; its duties read files in the background context.
// Lifetime: everything in Parts outlives it. It outlives the duties.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "node/common/problem.h"
#include "node/config/node_settings.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_room.h"

namespace holdfast::node {

struct PeerTlsVerdict {
  std::string fault;  // Empty: none.
  std::string chain;  // For Beat.next_certificate; empty if the node's own files are at fault.
};
// Verifies the files as handshakes after a restart would. `identity`: the URI that the certificate
// must have. `peers`: the `chain` of each other node.
PeerTlsVerdict CheckPeerTls(const MutualTlsSettings& files, const std::string& identity,
                            const std::map<NodeId, std::string>& peers, absl::Time now);

class RestartWatch {
 public:
  struct Parts : NodeEnv {
    const NodeSettings& settings;
    PeerRoom& room;
    std::string config_file;  // Empty: none.
  };
  explicit RestartWatch(Parts parts);

  // The faults of this moment. Problems that have ended are withdrawn.
  std::vector<Problem> CheckNow();

 private:
  void Watch(const char* name, absl::Duration interval, std::function<Problem()> check);
  // Their problems have no text if all is well.
  Problem CheckCertificates();
  Problem CheckStart();

  const Parts parts_;
  Mutex mutex_;
  // Those of the node file as it was last read.
  MutualTlsSettings files_ ABSL_GUARDED_BY(mutex_);
  // What CheckPeerTls() has last accepted, and when. Clock::SinceBoot().
  std::string accepted_ ABSL_GUARDED_BY(mutex_);
  absl::Duration accepted_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
