// `holdfast tls ...`: the server certificates that the cluster stores.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "base/text.h"
#include "base/utf8.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/tls.grpc.pb.h"

namespace holdfast::cli {
namespace {

using TlsStub = admin::Tls::Stub;

struct TlsImportOptions {
  std::vector<std::string> files;
  admin::TlsImportRequest request;
};

std::string HookVariable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// Takes the files that certbot or lego names to a hook. Their name for the certificate stays the
// same when the CA reorders its DNS names.
void ReadHookVariables(TlsImportOptions* options) {
  std::string name;
  if (std::string lineage = HookVariable("RENEWED_LINEAGE"); !lineage.empty()) {
    while (lineage.ends_with('/')) lineage.pop_back();
    options->files = {format("{}/fullchain.pem", lineage), format("{}/privkey.pem", lineage)};
    name = lineage.substr(lineage.rfind('/') + 1);
  } else if (const std::string chain = HookVariable("LEGO_CERT_PATH"); !chain.empty()) {
    options->files = {chain, HookVariable("LEGO_CERT_KEY_PATH"),
                      HookVariable("LEGO_ISSUER_CERT_PATH")};
    std::erase(options->files, "");
    name = HookVariable("LEGO_CERT_DOMAIN");
  }
  if (options->request.name().empty() && IsUtf8(name)) options->request.set_name(name);
}

void ImportTlsFiles(Session& session, TlsImportOptions& options) {
  if (options.files.empty()) ReadHookVariables(&options);
  if (options.files.empty()) {
    return session.Fail(
        "name the PEM files of the certificate and its key, or - for standard input");
  }
  for (const std::string& path : options.files) {
    admin::TlsImportRequest::File& file = *options.request.add_files();
    file.set_name(path == "-" ? "standard input" : Shown(path));
    if (!session.ReadBytes(path, file.mutable_content())) return;
  }
  session.Show(&TlsStub::TlsImport, options.request, [&](const auto& response) {
    const admin::TlsCertificate& stored = response.certificate();
    session.out() << format("{} was {}: it covers {} and expires {}\n", stored.name(),
                            response.replaced() ? "replaced" : "imported",
                            fmt::join(stored.hosts(), ", "), TimeText(stored.not_after()));
    for (const std::string& warning : response.warnings())
      session.err() << "warning: " << warning << '\n';
  });
}

void AddTlsImport(CLI::App* tls, Session& session) {
  CLI::App* const verb =
      tls->add_subcommand("import", "Store or renew a certificate for all nodes");
  const auto options = std::make_shared<TlsImportOptions>();
  verb->add_option(
      "FILE", options->files,
      "PEM files with the certificate, its chain and its key, in any order; - for standard input");
  verb->add_option("--name", *options->request.mutable_name(),
                   "replaces the certificate of this name; default: its first DNS name");
  verb->add_flag_function(
      "--force", [options](int64_t) { options->request.set_force(true); },
      "store it even if a node may lack the secrets key or lose its certificate, or if it is not "
      "valid yet");
  verb->add_option("--reason", *options->request.mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Without FILE, it works as a hook of certbot or lego, and reads their variables.\n"
      "Examples:\n"
      "  holdfast tls import fullchain.pem privkey.pem\n"
      "  holdfast tls import combined.pem --name shop");
  session.OnChange(verb, [&session, options] { ImportTlsFiles(session, *options); });
}

void AddTlsList(CLI::App* tls, Session& session) {
  CLI::App* const verb = tls->add_subcommand(
      "list", "List the stored certificates, and each node's default certificate");
  verb->footer("Examples:\n  holdfast tls list");
  session.OnRun(verb, [&session] {
    admin::TlsListResponse response;
    if (!session.Call(&TlsStub::TlsList, admin::TlsListRequest(), &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table table({{"NAME"}, {"STATE"}, {"EXPIRES"}, {"ISSUER"}, {"COVERS"}});
    for (const admin::TlsCertificate& one : response.certificates()) {
      table.AddRow({one.name(), one.validity(), TimeText(one.not_after()),
                    one.self_signed() ? "self-signed" : one.issuer(),
                    format("{}", fmt::join(one.hosts(), ", "))});
    }
    table.Print(session.out());
    session.out() << '\n';
    Table nodes({{"NODE"}, {"HOSTNAME"}, {"DEFAULT CERTIFICATE"}});
    for (const admin::TlsNode& one : response.nodes()) {
      nodes.AddRow({format("{}", one.node_id()), one.hostname(),
                    one.certificate().empty() ? format("({})", one.source()) : one.certificate()});
    }
    nodes.Print(session.out());
  });
}

void AddTlsRemove(CLI::App* tls, Session& session) {
  CLI::App* const verb = tls->add_subcommand("remove", "Remove a stored certificate and its key");
  const auto request = std::make_shared<admin::TlsRemoveRequest>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast tls list`")->required();
  verb->add_flag_function(
      "--force", [request](int64_t) { request->set_force(true); },
      "remove it even if no other covers a node's hostname");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast tls remove mail.shop.example");
  session.OnChange(verb, [&session, request] {
    session.Show(&TlsStub::TlsRemove, *request,
                 [&](const auto&) { session.out() << request->name() << " was removed\n"; });
  });
}

}  // namespace

void AddTls(CLI::App& app, Session& session) {
  CLI::App* const tls =
      app.add_subcommand("tls", "Manage the certificates of SMTP, the HTTP API and the console");
  tls->require_subcommand(1);
  tls->footer(
      "Examples:\n"
      "  holdfast tls import fullchain.pem privkey.pem\n"
      "  holdfast tls list");
  AddTlsImport(tls, session);
  AddTlsList(tls, session);
  AddTlsRemove(tls, session);
}

}  // namespace holdfast::cli
