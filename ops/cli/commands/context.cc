// `holdfast context ...`: saved credentials and addresses of clusters. Needs no node.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>

#include "base/clock.h"
#include "base/text.h"
#include "node/common/new_file.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/ssh_options.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/ssh_steps.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/node_program.h"

namespace holdfast::cli {
namespace {

struct ContextRequest {
  std::string name;
  std::string path;
  std::vector<std::string> nodes;
  bool force = false;
  bool over_ssh = false;
  SshHost host;
  std::string authority;
  std::string administrator;
  std::string config = kServiceConfig;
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

absl::StatusOr<admin::AdminBundle> IssueOperator(const ContextRequest& request) {
  const auto read = [&request](const char* name) {
    return ReadRegularFile(format("{}/{}", request.authority, name));
  };
  HOLDFAST_ASSIGN_OR_RETURN(const std::string authority, read(kAuthorityFile));
  KeyedCertificate issuer;
  HOLDFAST_ASSIGN_OR_RETURN(issuer.certificate_pem, read(kAdminAuthorityFile));
  HOLDFAST_ASSIGN_OR_RETURN(issuer.key_pem, read(kAdminAuthorityKeyFile));
  const char* const user = std::getenv("USER");
  const std::string usual = user == nullptr ? "admin" : user;
  HOLDFAST_ASSIGN_OR_RETURN(
      const KeyedCertificate own,
      NewAdminCertificate(issuer, request.administrator.empty() ? usual : request.administrator,
                          "operator", FromNow(kAdminDays)));
  return CredentialsOf(own, authority);
}

absl::Status CreateContextOverSsh(Session& session, const ContextRequest& request) {
  const SshHost& host = request.host;
  if (!request.force && std::ranges::contains(ContextNames(), request.name)) {
    return absl::AlreadyExistsError(
        format("the context `{}` already exists; use --force to replace it", request.name));
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::string node_file, host.Read(request.config));
  HOLDFAST_ASSIGN_OR_RETURN(const config::NodeConfig node, ParseMemberFile(node_file));
  if (!node.admin().tcp().has_admin_authority_file()) {
    return absl::FailedPreconditionError(
        format("{} on {} is missing or has no admin.tcp.admin_authority_file; see "
               "docs/guides/remote-administration.md",
               request.config, host.name));
  }
  const std::string from =
      std::filesystem::path(request.config).replace_filename(kAuthorityDirectory);
  HOLDFAST_ASSIGN_OR_RETURN(const bool moved, MoveAuthority(host, from, request.authority));
  if (moved) {
    session.err() << format(
        "Moved the cluster's certificate authority from {}:{} to {}.\n"
        "This is its only copy: back it up. Replacing a node and renewing certificates need it.\n",
        host.name, from, request.authority);
  } else if (!FileExists(request.authority)) {
    return absl::NotFoundError(
        format("{} has no CA in {}. Run `holdfast cert admin` on the machine that has the CA, and "
               "use --bundle",
               host.name, from));
  }
  HOLDFAST_ASSIGN_OR_RETURN(admin::AdminBundle bundle, IssueOperator(request));
  // --host may be an alias or an address, which the node's certificate lacks.
  for (const std::string& name : {host.name, node.hostname()})
    bundle.add_addresses(AdminAddressAt(name, node.admin().tcp().address()));
  HOLDFAST_RETURN_IF_ERROR(SetAdminAddresses(request.nodes, &bundle));
  const absl::StatusOr<RemoteNode> reached = ChooseNode(AdminAddresses(bundle), bundle);
  HOLDFAST_RETURN_IF_ERROR(Annotate(
      reached.status(), "the context was not saved, because the admin port cannot be used"));
  if (request.nodes.empty())
    HOLDFAST_RETURN_IF_ERROR(SetAdminAddresses({reached->address}, &bundle));
  // Its first use may be after this node has failed.
  for (const admin::ClusterNode& member : reached->cluster.nodes())
    bundle.add_discovered(AdminAddressOf(member, *reached));
  return SaveContext(request.name, bundle, request.force);
}

// The CA that a new context would trust.
absl::StatusOr<std::string> OfferedAuthority(const ContextRequest& request) {
  if (request.over_ssh) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string text, request.host.Read(request.config));
    HOLDFAST_ASSIGN_OR_RETURN(const config::NodeConfig node, ParseMemberFile(text));
    return request.host.Read(node.cluster().tls().authority_file());
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::string bytes, ReadRegularFile(request.path));
  HOLDFAST_ASSIGN_OR_RETURN(const admin::AdminBundle bundle, ReadAdminBundle(bytes));
  return bundle.authority();
}

// Fails only with evidence: a repeated script may have deleted its bundle, or find the host down.
absl::Status CheckSameCluster(const ContextRequest& request) {
  const std::string saved = LoadContext(request.name).value_or(admin::AdminBundle()).authority();
  if (saved.empty()) return absl::OkStatus();
  const std::string offered = OfferedAuthority(request).value_or(saved);
  // While a CA is being replaced, one side has both certificates.
  if (saved.contains(offered) || offered.contains(saved)) return absl::OkStatus();
  return absl::AlreadyExistsError(
      format("the context `{}` exists, but trusts another CA, as it does after a restore. To "
             "replace it, use --force instead of --if-missing{}",
             request.name, request.over_ssh ? ", and a new directory for --ca" : ""));
}

absl::Status ExportContext(const ContextRequest& request) {
  HOLDFAST_ASSIGN_OR_RETURN(const admin::AdminBundle bundle, LoadContext(request.name));
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(request.path));
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(request.path + "/ca.pem", bundle.authority(), {}));
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(request.path + "/client.pem", bundle.certificate(), {}));
  return WriteNewFile(request.path + "/client.key", bundle.key(), {.secret = true});
}

void AddContextAdd(CLI::App& context, Session& session) {
  const auto request = std::make_shared<ContextRequest>();
  CLI::App* const add =
      context.add_subcommand("add", "Create a context from a bundle, or over ssh");
  add->add_option("NAME", request->name, "name of the context")->required();
  add->add_option("--bundle", request->path, "file from `holdfast cert admin`");
  CLI::Option* const ssh =
      add->add_flag("--ssh", request->over_ssh,
                    "move the CA from a node to this machine, and issue an operator's certificate")
          ->excludes("--bundle");
  ssh->needs(add->add_option("--host", request->host.name, "the node that has the CA")->needs(ssh));
  ssh->needs(add->add_option("--ca", request->authority, "local directory for the CA")->needs(ssh));
  add->add_option("--name", request->administrator, "your name in the audit log; default: $USER")
      ->needs(ssh);
  add->add_option("--config", request->config, "node file on that host")
      ->capture_default_str()
      ->needs(ssh);
  AddSshOptions(add, &request->host.options, ssh);
  add->add_option("--admin-address,--node", request->nodes,
                  "admin addresses, HOST[:PORT]; default: the bundle's")
      ->delimiter(',');
  add->add_flag("--force", request->force, "replace an existing context");
  const CLI::Option* const if_missing =
      add->add_flag("--if-missing")->description(kIfMissingHelp)->excludes("--force");
  add->footer(
      "Examples:\n  holdfast context add prod --ssh --host mx1.example.com --ca ca\n"
      "  holdfast context add prod --bundle ops1.bundle --admin-address mx1.example.com");
  session.OnRun(add, [&session, request, if_missing] {
    if (!request->over_ssh && request->path.empty())
      throw CLI::ValidationError("--bundle is required without --ssh");
    if (*if_missing && !session.Check(CheckSameCluster(*request))) return;
    if (*if_missing && NoteIfExists(session, std::ranges::contains(ContextNames(), request->name),
                                    "context " + request->name))
      return;
    std::string bytes;
    if (!request->over_ssh && !session.ReadBytes(request->path, &bytes)) return;
    if (session.Check(request->over_ssh ? CreateContextOverSsh(session, *request)
                                        : ImportContext(*request, bytes))) {
      PrintContexts(session, {request->name});
    }
  });
}

void AddCurrentContext(CLI::App& context, Session& session) {
  const auto name = std::make_shared<std::string>();
  CLI::App* const use = context.add_subcommand("use", "Make a context the current one");
  use->add_option("NAME", *name, "name of the context")->required();
  use->footer(
      "It applies unless --socket, --context, --key, HOLDFAST_SOCKET or HOLDFAST_CONTEXT is set.\n"
      "Commands for the local machine, such as `setup` or `node drain` without --node, ignore "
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

  AddContextAdd(*context, session);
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
