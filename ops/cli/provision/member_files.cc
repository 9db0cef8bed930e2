#include "ops/cli/provision/member_files.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "base/text.h"
#include "node/common/new_file.h"
#include "node/config/saved_settings.h"
#include "ops/cli/provision/local_restart.h"
#include "ops/cli/setup/authority_files.h"
#include "ops/cli/setup/bundle.h"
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
  if (!session.ReadFile(path, SavedFormat::kConfiguration, &text)) return false;
  const absl::StatusOr<admin::Bundle> there = ReadBundle(text);
  const auto is_equal = [&](const char* file) {
    return TextOf(*there, file) == TextOf(wanted, file);
  };
  if (there.ok() && is_equal(kAuthorityFile) && is_equal("secrets.key") &&
      is_equal("node.textproto") && is_equal(kBundledServices)) {
    return true;
  }
  session.Fail(format(
      "{} already exists with other contents: remove it, or choose another directory with --out",
      path));
  return false;
}

// The node does not start with the new file. Restores the old one, so that mail keeps flowing.
void RestoreNodeFile(Session& session, const LocalService& local, const std::string& before) {
  const NewFileOptions options{.replace = true, .keep_rights = true};
  if (!session.Check(WriteNewFile(local.config, before, options)) ||
      (!session.NodeAnswers() &&
       !session.Check(RunProgram({"systemctl", "restart", local.service})))) {
    return;
  }
  session.Fail(format("{} was restored, and the node is running with it", local.config));
}

bool WriteOwnFiles(Session& session, const NewNode& self, const MemberFiles& files) {
  const std::string& directory = files.directory;
  const std::string name = format("{}/node{}", directory, self.node_id);
  const absl::StatusOr<KeyedCertificate> made = CertificateOf(self, files.authority);
  const NewFileOptions secret{.secret = true, .replace = true, .for_node = true};
  const NewFileOptions open{.replace = true, .keep_rights = true};
  const bool has_pair =
      FileExists(name + ".key") &&
      IsIssuedBy(ReadRegularFile(name + ".pem").value_or(""), files.authority.certificate_pem);
  return session.Check(made.status()) &&
         (has_pair || (session.Check(WriteNewFile(name + ".key", made->key_pem, secret)) &&
                       session.Check(WriteNewFile(name + ".pem", made->certificate_pem, open)))) &&
         session.Check(WriteNewFile(directory + "/ca.pem", files.authority.certificate_pem, open));
}

bool ReplaceNodeFile(Session& session, const LocalService& local, const std::string& text) {
  const NewFileOptions open{.replace = true, .keep_rights = true};
  // Validated before it replaces the working file.
  const std::string draft = local.config + ".grown";
  if (!session.Check(WriteNewFile(draft, text, open))) return false;
  const bool is_right = IsNodeFileRight(draft);
  std::remove(draft.c_str());
  if (is_right) return session.Check(WriteNewFile(local.config, text, open));
  session.Fail(format("{} was not changed, because opening the ports causes the error shown above",
                      local.config));
  return false;
}

bool WriteAdminAuthority(Session& session, const LocalService& local, MemberFiles& files) {
  KeyedCertificate issuer;
  if (!OpenAuthority(session, local.authority,
                     ClusterIdOf(files.authority.certificate_pem).value_or(""), &issuer,
                     AuthorityUse::kAdministrators))
    return false;
  files.admin_authority = issuer.certificate_pem;
  return session.Check(WriteNewFile(AdminAuthorityFileOf(files.node_file), files.admin_authority,
                                    {.replace = true}));
}

// The certificate gets its name last. Until then, a key without it is from an interrupted run.
absl::Status CreateAuthorityFiles(const KeyedCertificate& made, const std::string& file,
                                  const std::string& key_file) {
  const std::string draft = file + ".draft";
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(draft, made.certificate_pem, {.replace = true}));
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(key_file, made.key_pem, {.secret = true}));
  if (std::rename(draft.c_str(), file.c_str()) == 0) return absl::OkStatus();
  return absl::UnavailableError(format("cannot rename {}", draft));
}

// A relative path depends on the node's working directory, so its file cannot be copied.
std::vector<config::TlsFiles> PublicTlsOf(const std::string& node_file) {
  const config::NodeConfig node = ParseMemberFile(node_file).value_or(config::NodeConfig());
  std::vector<config::TlsFiles> pairs = {node.tls(), node.api().tls(), node.console().tls()};
  std::erase_if(pairs, [](const config::TlsFiles& pair) {
    return !pair.certificate_file().starts_with('/') || !pair.key_file().starts_with('/');
  });
  return pairs;
}

bool RestartWithNodeFile(Session& session, const LocalService& local, const std::string& before,
                         const std::string& after) {
  if (!ReplaceNodeFile(session, local, after)) return false;
  if (!CanBindAfterRestart(session)) {
    RestoreNodeFile(session, local, before);
    return false;
  }
  if (!FileExists("/run/systemd/system")) {
    session.Fail(
        format("not finished: ports were added to {}. Restart holdfastd, then run "
               "this command again",
               local.config));
    return false;
  }
  if (!session.json()) {
    session.out() << "restarting this node once to open its new ports\n" << std::flush;
  }
  if (RestartThisNode(session, local.service, local.config)) return true;
  if (!session.NodeAnswers()) RestoreNodeFile(session, local, before);
  return false;
}

// All members must trust the same admin CA, so none can create its own.
bool OpenAdminPortOfMember(Session& session, const LocalService& local, const MemberFiles& files) {
  const std::string after = WithClustering(files.node_file, {}, files.directory, local.admin_port);
  const std::string authority = AdminAuthorityFileOf(after);
  if (authority.empty() || FileExists(authority))
    return RestartWithNodeFile(session, local, files.node_file, after);
  session.Fail(
      format("{} is missing. Run `holdfast cert admin` where you keep the cluster's CA, copy its "
             "{} to each node, and run this command again",
             authority, kAdminAuthorityFile));
  return false;
}

}  // namespace

bool OpenAuthority(Session& session, const std::string& directory, const std::string& cluster_id,
                   KeyedCertificate* authority, AuthorityUse use) {
  const bool for_nodes = use == AuthorityUse::kNodes;
  const char* const name = for_nodes ? kAuthorityFile : kAdminAuthorityFile;
  const char* const key_name = for_nodes ? kAuthorityKeyFile : kAdminAuthorityKeyFile;
  const std::string file = format("{}/{}", directory, name);
  const std::string key_file = format("{}/{}", directory, key_name);
  if (FileExists(key_file) && !FileExists(file))
    std::rename((file + ".draft").c_str(), file.c_str());
  if (FileExists(file) != FileExists(key_file)) {
    session.Fail(
        format("{} has only one of {} and {}: specify a directory with both, or a new directory to "
               "create a CA in",
               directory, name, key_name));
    return false;
  }
  if (!FileExists(file)) {
    absl::StatusOr<KeyedCertificate> made = NewAuthority(cluster_id, FromNow(kAuthorityDays), use);
    if (!session.Check(made.status()) || !session.Check(MakeDirectory(directory)) ||
        !session.Check(CreateAuthorityFiles(*made, file, key_file))) {
      return false;
    }
    *authority = *std::move(made);
    return true;
  }
  if (!session.ReadPem(file, &authority->certificate_pem) ||
      !session.ReadPem(key_file, &authority->key_pem)) {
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

bool HasExistingAuthority(Session& session, const std::string& directory) {
  if (FileExists(format("{}/{}", directory, kAuthorityKeyFile))) return true;
  session.Fail(
      format("{} has no {}: --ca must name the directory of the CA that signed the certificates "
             "of this cluster. Run this command on the machine that has it",
             directory, kAuthorityKeyFile));
  return false;
}

absl::StatusOr<KeyedCertificate> CertificateOf(const NewNode& node,
                                               const KeyedCertificate& authority) {
  NodeNames names{node.node_id, {node.host}};
  if (!node.peer.empty() && node.peer != node.host) names.hosts.push_back(node.peer);
  return NewNodeCertificate(authority, names, NodeValidity(node.node_id));
}

std::map<std::string, std::string> ReadTlsFilesOf(const std::string& node_file) {
  std::map<std::string, std::string> files;
  for (const config::TlsFiles& pair : PublicTlsOf(node_file)) {
    for (const std::string& path : {pair.certificate_file(), pair.key_file()}) {
      if (const absl::StatusOr<std::string> text = ReadRegularFile(path); text.ok())
        files[path] = *text;
    }
  }
  return files;
}

absl::StatusOr<admin::Bundle> MakeBundle(const MemberFiles& files, const NewNode& node,
                                         const std::vector<NewNode>& members) {
  const std::string& directory = files.directory;
  HOLDFAST_ASSIGN_OR_RETURN(const std::string node_file,
                            NodeFileLike(files.node_file, node, members, directory));
  HOLDFAST_ASSIGN_OR_RETURN(const KeyedCertificate made, CertificateOf(node, files.authority));
  admin::Bundle bundle;
  bundle.set_node_id(node.node_id);
  bundle.set_directory(directory);
  Add(bundle, format("node{}.key", node.node_id), made.key_pem, true);
  Add(bundle, format("node{}.pem", node.node_id), made.certificate_pem, false);
  Add(bundle, kAuthorityFile, files.authority.certificate_pem, false);
  if (!files.admin_authority.empty())
    Add(bundle, kAdminAuthorityFile, files.admin_authority, false);
  if (!files.secrets_key.empty() && !node.store_only)
    Add(bundle, "secrets.key", files.secrets_key, true);
  if (node.has_services_copy)
    Add(bundle, kBundledServices, node::ServicesCopyText(node_file), false);
  // Last, because its presence means that the set is complete.
  Add(bundle, "node.textproto", node.has_services_copy ? WithoutServices(node_file) : node_file,
      false);
  for (const config::TlsFiles& pair : PublicTlsOf(node_file)) {
    if (!files.tls_files.contains(pair.certificate_file()) ||
        !files.tls_files.contains(pair.key_file()))
      continue;
    admin::BundledCertificate& copy = *bundle.add_certificates();
    copy.set_certificate_file(pair.certificate_file());
    copy.set_key_file(pair.key_file());
    copy.set_certificate(files.tls_files.at(pair.certificate_file()));
    copy.set_key(files.tls_files.at(pair.key_file()));
  }
  return bundle;
}

bool WriteBundle(Session& session, const admin::Bundle& bundle, const std::string& path) {
  if (!FileExists(path)) {
    return session.Check(WriteNewFile(path, BundleText(bundle), {.secret = true}));
  }
  return IsSameBundle(session, path, bundle);
}

bool EnableClustering(Session& session, const NewNode& self, const LocalService& local,
                      MemberFiles& files) {
  // An earlier run may have changed the file without restarting the node.
  const std::string before =
      WithoutClustering(files.node_file, self, files.directory, local.admin_port);
  files.node_file = WithClustering(before, self, files.directory, local.admin_port);
  const bool adds_admin = AdminAuthorityFileOf(before) != AdminAuthorityFileOf(files.node_file);
  if ((adds_admin && !WriteAdminAuthority(session, local, files)) ||
      !WriteOwnFiles(session, self, files))
    return false;
  return RestartWithNodeFile(session, local, before, files.node_file);
}

bool EnableRemoteAdministration(Session& session, const std::string& config) {
  admin::ClusterStatusResponse cluster;
  if (!session.Call(&admin::Admin::Stub::ClusterStatus, {}, &cluster)) return false;
  const auto self =
      std::ranges::find(cluster.nodes(), cluster.node_id(), &admin::ClusterNode::node_id);
  if (self == cluster.nodes().end()) {
    session.Fail("this node is not a member of its cluster; see `holdfast status`");
    return false;
  }
  if (self->admin_port() != 0) return true;
  MemberFiles files{.directory = std::filesystem::path(config).parent_path()};
  const LocalService local{config, "holdfastd",
                           format("{}/{}", files.directory, kAuthorityDirectory)};
  if (!session.ReadFile(config, SavedFormat::kConfiguration, &files.node_file)) return false;
  if (!self->address().empty()) return OpenAdminPortOfMember(session, local, files);
  return OpenAuthority(session, local.authority, cluster.cluster_id(), &files.authority) &&
         EnableClustering(session, {self->node_id(), self->hostname()}, local, files);
}

}  // namespace holdfast::cli
