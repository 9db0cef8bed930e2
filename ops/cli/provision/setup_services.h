// ops/cli/provision/setup_services.h
// Carries out the service options of `holdfast setup` (setup/service_plan.h). Each step starts from
// the present state of the node and the cluster, so an interrupted run can be repeated.
// Threads: one. Lifetime: `steps` outlives it.
// Errors:  false means that the session has printed one.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "ops/cli/provision/setup_steps.h"
#include "ops/cli/setup/service_plan.h"
#include "proto/backup.pb.h"
#include "proto/tls.pb.h"

namespace holdfast::node {
struct NodeSettings;
}

namespace holdfast::cli {

class SetupServices {
 public:
  SetupServices(Steps& steps, ServiceOptions options)
      : steps_(steps), session_(steps.session()), options_(std::move(options)) {}

  // Checks the options and reads the certificate files. It changes nothing.
  bool Prepare(bool node_runs);
  const ServiceOptions& options() const { return options_; }

  // Appends the services to `text`, and checks that a node could start with it instead of
  // `existing`. `dual_stack`: as in ServiceEnvironment.
  bool ExtendNodeFile(const std::string& existing, std::string& text, bool dual_stack = false);

  // Call it before the node restarts with new ports. Later calls do nothing.
  bool ImportCertificate();
  // Configures the cluster. `text` is the node file `config` with the services that the cluster
  // holds. `awaits_start`: the node does not run with them yet.
  bool Enable(const std::string& config, const std::string& text, bool awaits_start);

  // The names of the options that only a running node can carry out, except those that a stopped
  // one has already: in `stored`, which is from its store, or in its node file.
  std::vector<std::string> OptionsLeft(const admin::Backup& stored,
                                       const std::string& node_file) const;

 private:
  bool Accept(const absl::Status& status);
  absl::Status CheckCluster();
  bool IsStored(const std::string& sha256) const;
  // The fingerprints of the first certificate in each --tls-file.
  std::vector<std::string> GivenCertificates() const;
  bool HasAcme(const admin::Backup& stored) const;
  bool AddDkimKey(const std::string& domain);
  bool ExtendPolicy();
  bool EnableAcme(const std::string& hostname);
  void SayPorts(const node::NodeSettings& node);

  Steps& steps_;
  Session& session_;
  ServiceOptions options_;
  admin::TlsImportRequest certificate_;
  admin::TlsListResponse stored_;
  std::string acme_authority_;
  bool imported_ = false;
  bool node_ran_ = false;
  bool has_admin_port_ = false;
  bool stored_certificates_ = false;
  std::string postmaster_;
};

}  // namespace holdfast::cli
