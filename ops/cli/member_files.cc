#include "ops/cli/member_files.h"

#include <algorithm>
#include <cstdio>

#include "base/text.h"
#include "ops/cli/commands.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/bundle.h"
#include "ops/cli/setup/new_file.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/run_program.h"

namespace holdfast::cli {
namespace {

void Add(admin::Bundle& bundle, std::string name, std::string text, bool secret) {
  admin::BundledFile& file = *bundle.add_files();
  file.set_name(std::move(name));
  file.set_text(std::move(text));
  file.set_secret(secret);
}

// The content of `file` in the bundle; empty if it has none.
std::string TextOf(const admin::Bundle& bundle, std::string_view file) {
  for (const admin::BundledFile& one : bundle.files()) {
    if (one.name() == file) return one.text();
  }
  return "";
}

// A bundle from an earlier run is kept, because its certificate may be in use already.
bool IsSameBundle(Session& session, const std::string& path, const admin::Bundle& wanted) {
  std::string text;
  if (!session.ReadFile(path, &text)) return false;
  const absl::StatusOr<admin::Bundle> there = ReadBundle(text);
  const auto is_equal = [&](const char* file) {
    return TextOf(*there, file) == TextOf(wanted, file);
  };
  if (there.ok() && is_equal(kAuthorityFile) && is_equal("secrets.key") &&
      is_equal("node.textproto")) {
    return true;
  }
  session.Fail(format(
      "{} already exists with other contents: remove it, or choose another directory with --out",
      path));
  return false;
}

// The node does not start with the new file. Restores the old one, so that mail keeps flowing.
void RestoreNodeFile(Session& session, const LocalService& local, const MemberFiles& files) {
  const NewFileOptions options{.replace = true, .keep_rights = true};
  if (!session.Check(WriteNewFile(local.config, files.node_file, options)) ||
      (!session.NodeAnswers() &&
       !session.Check(RunProgram({"systemctl", "restart", local.service})))) {
    return;
  }
  session.Fail(format("{} was restored, and the node is running with it", local.config));
}

bool WriteOwnFiles(Session& session, const NewNode& self, const LocalService& local,
                   const MemberFiles& files, const std::string& lines) {
  const std::string& directory = files.directory;
  const std::string name = format("{}/node{}", directory, self.node_id);
  const absl::StatusOr<KeyedCertificate> made = CertificateOf(self, files.authority);
  const NewFileOptions secret{.secret = true, .replace = true, .for_node = true};
  const NewFileOptions open{.replace = true, .keep_rights = true};
  // Validated before it replaces the working file.
  const std::string draft = local.config + ".grown";
  if (!session.Check(made.status()) ||
      !session.Check(WriteNewFile(name + ".key", made->key_pem, secret)) ||
      !session.Check(WriteNewFile(name + ".pem", made->certificate_pem, open)) ||
      !session.Check(WriteNewFile(directory + "/ca.pem", files.authority.certificate_pem, open)) ||
      !session.Check(WriteNewFile(draft, files.node_file + lines, open))) {
    return false;
  }
  const bool is_right = IsNodeFileRight(draft);
  std::remove(draft.c_str());
  if (is_right) return session.Check(WriteNewFile(local.config, files.node_file + lines, open));
  session.Fail(
      format("{} was not changed, because adding a `cluster` block causes the error shown above",
             local.config));
  return false;
}

}  // namespace

bool OpenAuthority(Session& session, const std::string& directory, const std::string& cluster_id,
                   KeyedCertificate* authority) {
  const std::string file = format("{}/{}", directory, kAuthorityFile);
  const std::string key_file = format("{}/{}", directory, kAuthorityKeyFile);
  if (FileExists(file) != FileExists(key_file)) {
    session.Fail(
        format("{} has only one of {} and {}: specify a directory with both, or a new directory to "
               "create a CA in",
               directory, kAuthorityFile, kAuthorityKeyFile));
    return false;
  }
  if (!FileExists(file)) {
    absl::StatusOr<KeyedCertificate> made = NewAuthority(cluster_id, FromNow(kAuthorityDays));
    if (!session.Check(made.status()) || !session.Check(MakeDirectory(directory)) ||
        !session.Check(WriteNewFile(key_file, made->key_pem, {.secret = true})) ||
        !session.Check(WriteNewFile(file, made->certificate_pem, {}))) {
      return false;
    }
    *authority = *std::move(made);
    return true;
  }
  if (!session.ReadFile(file, &authority->certificate_pem) ||
      !session.ReadFile(key_file, &authority->key_pem)) {
    return false;
  }
  const absl::StatusOr<admin::CertificateList> read =
      ReadCertificates(authority->certificate_pem, SystemClock().Now());
  if (!session.Check(read.status())) return false;
  const auto fits = [&](const admin::Certificate& one) { return one.cluster_id() == cluster_id; };
  if (std::any_of(read->certificates().begin(), read->certificates().end(), fits)) return true;
  session.Fail(
      format("{} is the CA of another cluster, not of {}: specify this cluster's CA or, for a "
             "single node, a new directory",
             directory, cluster_id));
  return false;
}

absl::StatusOr<KeyedCertificate> CertificateOf(const NewNode& node,
                                               const KeyedCertificate& authority) {
  return NewNodeCertificate(authority, {node.node_id, {node.host}}, NodeValidity(node.node_id));
}

bool WriteBundle(Session& session, const MemberFiles& files, const NewNode& node,
                 const std::vector<NewNode>& members, const std::string& path) {
  const std::string& directory = files.directory;
  const absl::StatusOr<std::string> node_file =
      NodeFileLike(files.node_file, node, members, directory);
  const absl::StatusOr<KeyedCertificate> made = CertificateOf(node, files.authority);
  if (!session.Check(node_file.status()) || !session.Check(made.status())) return false;
  admin::Bundle bundle;
  bundle.set_node_id(node.node_id);
  bundle.set_directory(directory);
  Add(bundle, format("node{}.key", node.node_id), made->key_pem, true);
  Add(bundle, format("node{}.pem", node.node_id), made->certificate_pem, false);
  Add(bundle, kAuthorityFile, files.authority.certificate_pem, false);
  if (!files.admin_authority.empty())
    Add(bundle, kAdminAuthorityFile, files.admin_authority, false);
  if (!files.secrets_key.empty() && !node.store_only)
    Add(bundle, "secrets.key", files.secrets_key, true);
  // Last, because its presence means that the set is complete.
  Add(bundle, "node.textproto", *node_file, false);
  if (!FileExists(path)) {
    return session.Check(WriteNewFile(path, BundleText(bundle), {.secret = true}));
  }
  return IsSameBundle(session, path, bundle);
}

bool EnableClustering(Session& session, const NewNode& self, const LocalService& local,
                      MemberFiles& files) {
  const std::string lines = ClusterLines(self, files.directory);
  // An earlier run wrote the lines, but the node has not been restarted.
  if (const size_t at = files.node_file.find(lines); at != std::string::npos) {
    files.node_file.erase(at, lines.size());
  } else if (!WriteOwnFiles(session, self, local, files, lines)) {
    return false;
  }
  if (!CanBindAfterRestart(session)) {
    RestoreNodeFile(session, local, files);
    return false;
  }
  if (!FileExists("/run/systemd/system")) {
    session.Fail(
        format("not finished: a `cluster` block was added to {}. Restart holdfastd, then run "
               "this command again",
               local.config));
    return false;
  }
  if (!session.json()) {
    session.out() << "restarting this node once to enable clustering\n" << std::flush;
  }
  if (RestartThisNode(session, local.service, local.config)) return true;
  if (!session.NodeAnswers()) RestoreNodeFile(session, local, files);
  return false;
}

}  // namespace holdfast::cli
