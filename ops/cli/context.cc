// `holdfast context ...`: saved credentials and addresses of clusters. Needs no node.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <memory>

#include "base/clock.h"
#include "base/text.h"
#include "ops/cli/commands.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/session.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/new_file.h"

namespace holdfast::cli {
namespace {

struct ContextRequest {
  std::string name;
  std::string path;
  std::vector<std::string> nodes;
  bool force = false;
};

absl::StatusOr<admin::ContextSummary> SummarizeContext(const std::string& name) {
  HOLDFAST_ASSIGN_OR_RETURN(const admin::AdminBundle bundle, LoadContext(name));
  HOLDFAST_ASSIGN_OR_RETURN(const admin::CertificateList list,
                            ReadCertificates(bundle.certificate(), SystemClock().Now()));
  const admin::Certificate& certificate = list.certificates(0);
  admin::ContextSummary summary;
  summary.set_name(name);
  summary.set_cluster_id(certificate.cluster_id());
  summary.set_administrator(certificate.name());
  summary.set_role(certificate.role());
  summary.set_days_left(certificate.days_left());
  for (const std::string& address : AdminAddresses(bundle)) summary.add_addresses(address);
  return summary;
}

void PrintContexts(Session& session, const std::vector<std::string>& names) {
  admin::ContextList list;
  Table table(
      {{"CONTEXT"}, {"CLUSTER"}, {"NAME"}, {"ROLE"}, {"DAYS LEFT", Align::kRight}, {"NODES"}});
  for (const std::string& name : names) {
    const absl::StatusOr<admin::ContextSummary> one = SummarizeContext(name);
    if (!session.Check(one.status())) continue;
    table.AddRow({name == CurrentContext() ? name + " *" : name, one->cluster_id(),
                  one->administrator(), one->role(), format("{}", one->days_left()),
                  format("{}", fmt::join(one->addresses(), ","))});
    *list.add_contexts() = *one;
  }
  if (session.json()) return session.PrintJson(list);
  table.Print(session.out());
}

absl::Status ImportContext(const ContextRequest& request, const std::string& bytes) {
  absl::StatusOr<admin::AdminBundle> bundle = ReadAdminBundle(bytes);
  if (!bundle.ok()) return Annotate(bundle.status(), request.path);
  for (const std::string& pem : {bundle->certificate(), bundle->authority()}) {
    HOLDFAST_RETURN_IF_ERROR(Annotate(ReadCertificates(pem, SystemClock().Now()).status(),
                                      "a certificate in " + request.path));
  }
  HOLDFAST_RETURN_IF_ERROR(SetAdminAddresses(request.nodes, &*bundle));
  if (bundle->addresses().empty()) {
    return absl::InvalidArgumentError("the bundle names no node; add --admin-address HOST[:PORT]");
  }
  return SaveContext(request.name, *bundle, request.force);
}

absl::Status ExportContext(const ContextRequest& request) {
  HOLDFAST_ASSIGN_OR_RETURN(const admin::AdminBundle bundle, LoadContext(request.name));
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(request.path));
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(request.path + "/ca.pem", bundle.authority(), {}));
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(request.path + "/client.pem", bundle.certificate(), {}));
  return WriteNewFile(request.path + "/client.key", bundle.key(), {.secret = true});
}

void AddCurrentContext(CLI::App& context, Session& session) {
  const auto name = std::make_shared<std::string>();
  CLI::App* const use = context.add_subcommand("use", "Make a context the current one");
  use->add_option("NAME", *name, "name of the context")->required();
  use->footer(
      "It applies unless --socket, --context, --key, HOLDFAST_SOCKET or HOLDFAST_CONTEXT is set.\n"
      "Commands for the local machine, such as `setup` or `node drain` without --address, ignore "
      "it.\n"
      "Examples:\n  holdfast context use prod");
  session.OnRun(use, [&session, name] {
    if (!session.Check(UseContext(*name))) return;
    PrintContexts(session, {*name});
    for (const char* const variable : {"HOLDFAST_SOCKET", "HOLDFAST_CONTEXT"}) {
      if (std::getenv(variable) == nullptr) continue;
      session.err() << format("note: {} is set, and overrides the current context\n", variable);
    }
    if (!session.NodeAnswers()) return;
    session.err() << format(
        "note: this user's commands and scripts now need --socket {} to reach the local node\n",
        session.options().socket);
  });

  CLI::App* const show = context.add_subcommand("show", "Show the current context");
  show->footer("Exit code 1 if there is none.\nExamples:\n  holdfast context show");
  session.OnRun(show, [&session] {
    const std::string current = CurrentContext();
    if (current.empty()) return session.Fail("no context is current; see `holdfast context use`");
    PrintContexts(session, {current});
  });

  CLI::App* const unset =
      context.add_subcommand("unset", "Use the local node again instead of the current context");
  unset->footer("Examples:\n  holdfast context unset");
  session.OnRun(unset, [&session] {
    if (session.Check(UnsetCurrentContext())) PrintContexts(session, ContextNames());
  });
}

}  // namespace

void AddContext(CLI::App& app, Session& session) {
  CLI::App* const context =
      app.add_subcommand("context", "Save credentials and addresses for remote administration");
  context->require_subcommand(1);
  context->footer(
      "Examples:\n  holdfast context add prod --bundle ops1.bundle\n"
      "  holdfast --context prod cluster status");
  const auto request = std::make_shared<ContextRequest>();

  CLI::App* const add = context->add_subcommand("add", "Save an administrator's bundle");
  add->add_option("NAME", request->name, "name of the context")->required();
  add->add_option("--bundle", request->path, "file from `holdfast cert admin`")->required();
  add->add_option("--admin-address,--node", request->nodes,
                  "admin addresses, HOST[:PORT]; default: the bundle's")
      ->delimiter(',');
  add->add_flag("--force", request->force, "replace an existing context");
  add->footer(
      "Examples:\n  holdfast context add prod --bundle ops1.bundle --admin-address "
      "mx1.example.com");
  session.OnRun(add, [&session, request] {
    std::string bytes;
    if (session.ReadBytes(request->path, &bytes) && session.Check(ImportContext(*request, bytes))) {
      PrintContexts(session, {request->name});
    }
  });

  AddCurrentContext(*context, session);

  CLI::App* const list =
      context->add_subcommand("list", "List the saved contexts; * marks the current one");
  list->footer("Examples:\n  holdfast context list");
  session.OnRun(list, [&session] { PrintContexts(session, ContextNames()); });

  CLI::App* const remove = context->add_subcommand("remove", "Delete a context and its key");
  remove->add_option("NAME", request->name, "name of the context")->required();
  remove->footer("Examples:\n  holdfast context remove prod");
  session.OnRun(remove, [&session, request] {
    if (session.Check(RemoveContext(request->name))) PrintContexts(session, ContextNames());
  });

  CLI::App* const files =
      context->add_subcommand("export", "Write a context's PEM files, for other gRPC clients");
  files->add_option("NAME", request->name, "name of the context")->required();
  files->add_option("--out", request->path, "directory for ca.pem, client.pem and client.key")
      ->required();
  files->footer("Examples:\n  holdfast context export prod --out keys");
  session.OnRun(files, [&session, request] {
    if (session.Check(ExportContext(*request))) PrintContexts(session, {request->name});
  });
}

}  // namespace holdfast::cli
