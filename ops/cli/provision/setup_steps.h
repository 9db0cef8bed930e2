// ops/cli/provision/setup_steps.h
// The steps of `holdfast setup` after the files are written. Each step reports its result: at once
// as a line of text, or at the end in one JSON document.
// Threads: one. Errors: false, or Session::Fail().
#pragma once

#include <string>
#include <string_view>

#include "ops/cli/core/session.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/bundle.pb.h"

namespace holdfast::cli {

// The value of `step` in JSON for the outbound test, which the text output calls "Outbound SMTP".
inline constexpr std::string_view kOutboundStep = "Way out";

class Steps {
 public:
  explicit Steps(Session& session, bool dry_run = false) : session_(session), dry_run_(dry_run) {}

  Session& session() { return session_; }
  // "Test mail            delivered in 1.2 s". `ok`: no action is needed. `step` is stable in JSON.
  void Say(std::string_view step, std::string_view what, bool ok = true);
  bool dry_run() const { return dry_run_; }
  // Precedes a change, and records it. In a dry run it says "would `action`" and returns false.
  bool BeginChange(std::string_view step, std::string_view action);
  // Only records one.
  void MarkChanged() { report_.set_changed(true); }
  // Prints the JSON report, if that was requested.
  void End();

 private:
  Session& session_;
  bool dry_run_;
  admin::SetupReport report_;
};

// Checks forward-confirmed reverse DNS for the host name.
void CheckName(Steps& steps, const std::string& hostname);

// Whether this machine can listen on "[::]".
bool HasIpv6();

// The text of the node file `config`, with the settings that are saved on this machine.
std::string WithLocalSettings(const std::string& node_file, const std::string& config);
// Creates the copy of its services (node/config/saved_settings.h) if it is missing.
absl::Status ProvideServicesCopy(const std::string& node_file, const std::string& config);

// Points the session at the node of this node file, and says whether it runs. It waits for one that
// is starting, as after an interrupted `setup`.
bool FindRunningNode(Session& session, const std::string& node_file);
// Whether systemd is there to run a node with this node file.
bool CanStartNode(const std::string& config);
// Checks the node file, starts the node with systemd and waits until it accepts mail. Without
// systemd it prints the command. False: no node is running.
bool StartNode(Steps& steps, const std::string& config, const NodeFacts& facts);

// Replaces the policy `current` with `text`, which error messages call `name`.
bool ApplySetupPolicy(Steps& steps, const admin::PolicyShowResponse& current,
                      const std::string& text, std::string_view name);

// Makes the domains of a backup MX hosted domains, except those that the policy relays. `answers`
// include the remembered ones, `given` only the options of this run: without such options nothing
// changes once a domain is hosted, so that later `holdfast hosted` commands are not reverted.
bool AddBackupDomains(Steps& steps, const SetupAnswers& answers, const SetupAnswers& given);

// Reports the readiness check of those of `domains` that are hosted. Never fails.
void CheckBackupDomains(Steps& steps, const std::vector<std::string>& domains);

// Tests outbound SMTP by connecting to the next hop of `domain`, and to no other host.
void TestOutbound(Steps& steps, const std::string& domain);

// Sends a message to the node's postmaster and waits for the outcome.
void SendTestMail(Steps& steps, const NodeFacts& facts, const std::string& postmaster);

}  // namespace holdfast::cli
