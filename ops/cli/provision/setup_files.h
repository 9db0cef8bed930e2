// ops/cli/provision/setup_files.h
// The files that `holdfast setup` generates: the node file, the first policy, the first services
// and the secrets key. Everything is planned and checked before Write() changes any of them.
// Threads: one. Lifetime: the arguments of the constructor outlive it.
// Errors:  false means that the session has printed one.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "ops/cli/formats/config_settings.h"
#include "ops/cli/provision/setup_restore.h"
#include "ops/cli/provision/setup_services.h"
#include "ops/cli/provision/setup_steps.h"
#include "proto/members.pb.h"

namespace holdfast::cli {

// For installations without the package. The node's user gets read access.
absl::Status MakeNodeDirectory(const std::string& path);
bool HasNodeStore(const std::string& node_file);
absl::Status CheckMayWrite(const std::string& directory);

struct GeneratedFile {
  std::string path;
  std::string existing;    // Empty: there is no file yet.
  std::string appended;    // The end of `existing`, which is kept and is not an edit.
  std::string text;        // For the current answers.
  ConfigSettings missing;  // The settings of this run's options that `existing` lacks.
  bool differs = false;    // `existing` has other settings than `text`.

  std::string head() const { return existing.substr(0, existing.size() - appended.size()); }
  bool edited() const { return !existing.empty() && !IsUntouched(head()); }

  // `baseline` is the text without the options of this run.
  void Plan(const std::string& generated, const std::string& baseline,
            std::optional<ConfigSettings> (*parse)(std::string_view)) {
    text = edited() ? existing : Signed(generated) + appended;
    const ConfigSettings all = parse(generated).value_or(ConfigSettings());
    const ConfigSettings present = parse(head()).value_or(ConfigSettings());
    const ConfigSettings requested =
        SettingsWithout(all, parse(baseline).value_or(ConfigSettings()));
    missing = SettingsWithout(requested, present);
    differs = !existing.empty() && SettingsDistance(all, present) != 0;
  }
};

class SetupFiles {
 public:
  SetupFiles(Steps& steps, SetupServices& services, SetupRestore& restore)
      : steps_(steps), session_(steps.session()), services_(services), restore_(restore) {}

  bool Read(const std::string& directory);
  const GeneratedFile& node() const { return node_; }
  const GeneratedFile& policy() const { return policy_; }
  // Whether the ports of a node that does not run are in its node file, as up to release 0.5.0.
  bool HasPorts() const;
  // Whether the node file and the policy file are as an earlier run wrote them.
  bool AreUntouched() const;
  // Fails if the node has lost its secrets key.
  bool CheckKey();

  struct Scope {
    bool node_runs = false;
    bool ports = false;  // They go into the node file.
    bool policy = true;
  };
  // Completes `answers` with those of the previous run, and then calls `ask` for the rest.
  bool Plan(SetupAnswers& answers, Scope scope, const std::function<bool()>& ask);
  // For a node that does not run and has its ports outside the node file. Call it after Plan().
  bool PlanServices(SetupAnswers given);
  // The planned node file with its services.
  std::string InEffect() const;
  bool Write();

 private:
  bool RecordsLatestOptions() const;
  bool ListensOnIpv6() const;
  std::string ListenerLines() const;
  void ChooseDomainKind(SetupAnswers& answers, bool node_runs);
  bool ReadExisting(GeneratedFile& file);
  void FailWithSettings(const std::string& problem, const ConfigSettings& settings);
  bool CanHoldOptions(const GeneratedFile& file);
  bool Write(const GeneratedFile& file);
  bool WriteServices();

  Steps& steps_;
  Session& session_;
  SetupServices& services_;
  SetupRestore& restore_;
  std::string directory_;
  GeneratedFile node_;
  GeneratedFile policy_;                       // Without `text`, it is left alone.
  std::optional<admin::MemberSettings> next_;  // With the services to write, if they change.
};

}  // namespace holdfast::cli
