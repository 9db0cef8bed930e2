// `holdfast export`: prints a cluster as one file.
#include "ops/cli/commands/export.h"

#include <CLI/CLI.hpp>
#include <string>

#include "base/text.h"
#include "ops/cli/apply/cluster_file.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/members.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/output/where_text.h"
#include "proto/accounts.grpc.pb.h"
#include "proto/acme.grpc.pb.h"
#include "proto/apply.pb.h"
#include "proto/dkim.grpc.pb.h"
#include "proto/secrets.grpc.pb.h"
#include "proto/users.grpc.pb.h"
#include "proto/webhook.grpc.pb.h"

namespace holdfast::cli {

bool ReadMembership(Session& session, ClusterState* state) {
  if (!ReadMembers(session, &state->cluster, &state->members)) return false;
  if (!HasMinimumLevel(session, state->cluster)) return false;
  if (const std::string missing = MissingMajority(state->cluster); !missing.empty()) {
    session.err() << format("note: this node's view may be out of date: {}\n", Shown(missing));
  }
  return true;
}

bool ReadClusterObjects(Session& session, ClusterState* state) {
  session.RenewDefaultTimeout();
  return session.Call(&admin::Admin::Stub::PolicyShow, {}, &state->policy) &&
         session.Call(&admin::Secrets::Stub::SecretList, {}, &state->secrets) &&
         session.Call(&admin::Users::Stub::UserList, {}, &state->users) &&
         session.Call(&admin::Dkim::Stub::DkimList, {}, &state->dkim) &&
         session.Call(&admin::Acme::Stub::AcmeStatus, {}, &state->acme) &&
         session.Call(&admin::Webhooks::Stub::WebhookList, {}, &state->webhooks) &&
         session.Call(&admin::Accounts::Stub::AccountList, {}, &state->accounts);
}

void AddClusterExport(CLI::App& app, Session& session) {
  CLI::App* const verb =
      app.add_subcommand("export", "Print the cluster file for `holdfast apply`");
  verb->footer(
      "It has no passwords, keys, webhook URLs or tables; `holdfast backup` saves those.\n"
      "Examples:\n  holdfast export > cluster.textproto");
  session.OnRun(verb, [&session] {
    ClusterState state;
    if (!ReadMembership(session, &state) || !ReadClusterObjects(session, &state)) return;
    admin::ExportReport report;
    report.set_text(ClusterFileText(EntriesOf(state), state.policy.policy_text()));
    if (session.json()) return session.PrintJson(report);
    if (!(session.out() << report.text() << std::flush)) session.Fail("cannot write the output");
  });
}

}  // namespace holdfast::cli
