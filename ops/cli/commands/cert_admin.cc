// `holdfast cert admin`, `cert revoke` and `cert revoked`: administrators' certificates.
#include <CLI/CLI.hpp>
#include <memory>

#include "base/text.h"
#include "node/common/new_file.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/certificates.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

struct AdministratorRequest {
  std::string name;
  std::string role;
  std::string authority;
  std::string out = ".";
  std::vector<std::string> nodes;
  int days = kAdminDays;
  bool force = false;

  std::string authority_file() const { return format("{}/{}", authority, kAdminAuthorityFile); }
  std::string key_file() const { return format("{}/{}", authority, kAdminAuthorityKeyFile); }
};

// `issuer` is empty if the admin CA does not exist yet. `bundle` has the cluster's CA.
absl::StatusOr<admin::CertificateList> IssueAdministrator(const AdministratorRequest& request,
                                                          KeyedCertificate issuer,
                                                          admin::AdminBundle bundle) {
  HOLDFAST_RETURN_IF_ERROR(SetAdminAddresses(request.nodes, &bundle));
  HOLDFAST_ASSIGN_OR_RETURN(const std::string cluster_id, ClusterIdOf(bundle.authority()));
  const bool is_first = !FileExists(request.key_file());
  if (is_first) {
    HOLDFAST_ASSIGN_OR_RETURN(
        issuer, NewAuthority(cluster_id, FromNow(kAuthorityDays), AuthorityUse::kAdministrators));
  }
  HOLDFAST_ASSIGN_OR_RETURN(
      const KeyedCertificate made,
      NewAdminCertificate(issuer, request.name, request.role, FromNow(request.days)));
  const std::string file = format("{}/{}.bundle", request.out, request.name);
  if (!request.force && FileExists(file)) {
    return absl::AlreadyExistsError(file + " already exists; use --force to replace it");
  }
  if (is_first) {
    HOLDFAST_RETURN_IF_ERROR(WriteNewFile(request.key_file(), issuer.key_pem, {.secret = true}));
    HOLDFAST_RETURN_IF_ERROR(WriteNewFile(request.authority_file(), issuer.certificate_pem, {}));
  }
  bundle.set_certificate(made.certificate_pem);
  bundle.set_key(made.key_pem);
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(request.out));
  HOLDFAST_RETURN_IF_ERROR(
      WriteNewFile(file, AdminBundleText(bundle), {.secret = true, .replace = request.force}));
  HOLDFAST_ASSIGN_OR_RETURN(admin::CertificateList list,
                            ReadCertificates(made.certificate_pem, SystemClock().Now()));
  list.mutable_certificates(0)->set_file(file);
  return list;
}

void RunAdministrator(Session& session, const AdministratorRequest& request) {
  admin::AdminBundle bundle;
  KeyedCertificate issuer;
  const bool has_issuer = FileExists(request.authority_file()) || FileExists(request.key_file());
  if (!session.ReadPem(format("{}/{}", request.authority, kAuthorityFile),
                       bundle.mutable_authority()) ||
      (has_issuer && (!session.ReadPem(request.authority_file(), &issuer.certificate_pem) ||
                      !session.ReadPem(request.key_file(), &issuer.key_pem)))) {
    return;
  }
  const absl::StatusOr<admin::CertificateList> list = IssueAdministrator(request, issuer, bundle);
  if (!session.Check(list.status())) return;
  if (session.json()) return session.PrintJson(*list);
  const admin::Certificate& one = list->certificates(0);
  session.out() << format(
      "{} {} of cluster {}, valid until {}\n"
      "On the administrator's machine, run: holdfast context add NAME --bundle {}\n",
      one.role(), one.name(), one.cluster_id(), TimeText(one.not_after()), one.file());
  if (has_issuer) return;
  session.out() << format(
      "Created {}. Copy it to each node, and name it in admin.tcp.admin_authority_file.\n",
      request.authority_file());
}

void AddAdministrator(CLI::App& cert, Session& session) {
  CLI::App* const verb =
      cert.add_subcommand("admin", "Issue an administrator's certificate, as a bundle");
  const auto request = std::make_shared<AdministratorRequest>();
  verb->add_option("--name", request->name, "the name in the audit log")->required();
  verb->add_option("--role", request->role,
                   "a viewer changes nothing and reads no content; helpdesk also retries mail and "
                   "edits suppressions")
      ->required()
      ->transform(CLI::IsMember({"viewer", "helpdesk", "operator"}, CLI::ignore_case));
  verb->add_option(
          "--ca", request->authority,
          "directory of ca.pem; admin-ca.pem and admin-ca.key are created there if missing")
      ->required();
  verb->add_option("--admin-address,--node", request->nodes,
                   "admin addresses for the bundle, HOST[:PORT]")
      ->delimiter(',');
  verb->add_option("--out", request->out, "directory for NAME.bundle")->capture_default_str();
  verb->add_option("--days", request->days, "validity in days")
      ->check(CLI::Range(1, kAuthorityDays))
      ->capture_default_str();
  verb->add_flag("--force", request->force, "replace an existing bundle, to renew the certificate");
  verb->footer(
      "Examples:\n  holdfast cert admin --name ops1 --role operator --ca ca --admin-address "
      "mx1.example.com");
  session.OnRun(verb, [&session, request] { RunAdministrator(session, *request); });
}

void PrintRevocations(Session& session, const admin::RevocationListResponse& list) {
  if (session.json()) return session.PrintJson(list);
  Table table({{"NAME"}, {"REVOKED"}, {"BY"}});
  for (const admin::Revocation& one : list.revocations()) {
    table.AddRow({one.name(), TimeText(one.revoked()), one.actor()});
  }
  table.Print(session.out());
}

}  // namespace

void AddAdminCertificates(CLI::App& cert, Session& session) {
  AddAdministrator(cert, session);
  CLI::App* const revoke =
      cert.add_subcommand("revoke", "Deny the admin API to all certificates with a name");
  const auto request = std::make_shared<admin::CertificateRevokeRequest>();
  revoke->add_option("NAME", *request->mutable_name(), "the certificate's name")->required();
  revoke->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  revoke->add_flag_callback(
      "--undo", [request] { request->set_undo(true); },
      "accept the name again, including its old certificates");
  revoke->footer("Examples:\n  holdfast cert revoke ops1 --reason 'laptop lost'");
  session.OnChange(revoke, [&session, request] {
    admin::RevocationListResponse list;
    if (session.Call(&admin::Revocations::Stub::CertificateRevoke, *request, &list)) {
      PrintRevocations(session, list);
    }
  });
  CLI::App* const revoked = cert.add_subcommand("revoked", "List the revoked names");
  revoked->footer("Examples:\n  holdfast cert revoked");
  session.OnRun(revoked, [&session] {
    admin::RevocationListResponse list;
    if (session.Call(&admin::Revocations::Stub::RevocationList, admin::RevocationListRequest(),
                     &list)) {
      PrintRevocations(session, list);
    }
  });
}

}  // namespace holdfast::cli
