// `holdfast setup`: configures and starts the first node and tests delivery, or sets up a further
// node from its bundle.
#include <absl/time/time.h>
#include <fmt/ranges.h>
#include <netdb.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <filesystem>
#include <istream>
#include <memory>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "node/config/config_reader.h"
#include "node/config/saved_settings.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/join_checks.h"
#include "ops/cli/provision/local_restart.h"
#include "ops/cli/provision/setup_files.h"
#include "ops/cli/provision/setup_member.h"
#include "ops/cli/provision/setup_restore.h"
#include "ops/cli/provision/setup_services.h"
#include "ops/cli/provision/setup_steps.h"
#include "ops/cli/setup/bundle.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/member_options.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/setup_plan.h"

namespace holdfast::cli {
namespace {

using Stub = admin::Admin::Stub;

constexpr double kSetupSeconds = 300;
constexpr std::string_view kNodeFile = "node.textproto";

struct SetupRequest {
  SetupAnswers answers;
  ServiceOptions services;
  std::string bundle;
  std::string backup;
  std::string secrets_key;
  bool yes = false;
  bool dry_run = false;
  int wait_seconds = 0;
  bool try_way_out = false;
  bool test_mail = false;

  std::string config() const { return format("{}/{}", answers.directory, kNodeFile); }
};

// The machine's fully qualified name, such as "relay.example.com"; empty if it has none.
std::string OwnName() {
  std::array<char, 256> name{};
  if (gethostname(name.data(), name.size() - 1) != 0) return "";
  addrinfo hints{};
  hints.ai_flags = AI_CANONNAME;
  addrinfo* found = nullptr;
  if (getaddrinfo(name.data(), nullptr, &hints, &found) != 0) return "";
  std::string full = found->ai_canonname == nullptr ? name.data() : found->ai_canonname;
  freeaddrinfo(found);
  return ReadHostname(full).ok() ? full : "";
}

class Setup {
 public:
  Setup(Session& session, SetupRequest request)
      : session_(session),
        steps_(session, request.dry_run),
        request_(std::move(request)),
        member_(steps_),
        services_(steps_, request_.services),
        restore_(steps_, request_.backup, request_.secrets_key),
        files_(steps_, services_, restore_) {}

  void Run() {
    Work();
    steps_.End();
  }

 private:
  void Work() {
    if (!request_.bundle.empty()) return JoinWithBundle();
    if (!session_.Check(ReadGivenAnswers(request_.answers))) return;
    given_ = request_.answers;
    if (!restore_.Prepare() || !files_.Read(given_.directory)) return;
    const std::string& existing = files_.node().existing;
    if (!existing.empty() && !restore_.CheckOwnNode(SecretsKeyFileOf(existing))) return;
    if (HasAnswers() && !files_.CheckKey()) return;
    // Only a running node knows what is in effect. But it may need --listen in order to start.
    const bool runs = FindRunningNode(session_, files_.InEffect()) ||
                      (HasNodeStore(existing) && CanStartNode(request_.config()) &&
                       !request_.dry_run && (given_.listen.empty() || HasPolicyOptions()));
    if (runs ? ChangeRunningNode() : SetUpStoppedNode()) Finish();
  }

  bool HasAnswers() const { return Remark(given_) != Remark(SetupAnswers()); }

  bool HasPolicyOptions() const {
    return !given_.trusted.empty() || !given_.next_hop.empty() || !given_.postmaster.empty();
  }

  bool Refuse(std::string_view reason) {
    session_.Fail(format("nothing was changed, because {}", reason));
    return false;
  }

  // Also for a node that runs already. False: none runs.
  bool Start(const std::string& in_effect) {
    const absl::StatusOr<NodeFacts> facts = FactsOf(in_effect);
    if (!session_.Check(facts.status())) return false;
    if (facts->socket.starts_with('/')) session_.options().socket = facts->socket;
    CheckName(steps_, given_.hostname.empty() ? facts->hostname : given_.hostname);
    return StartNode(steps_, request_.config(), *facts);
  }

  bool PlanFiles(SetupFiles::Scope scope) {
    return files_.Plan(request_.answers, scope, [this] { return AskForSettings(); });
  }

  bool ChangesHostedDomains() const {
    const SetupAnswers& all = request_.answers;
    SetupAnswers before;
    Recall(files_.node().existing, before);
    return before.role == "backup-mx" && all.role == before.role && all.hosted_domains &&
           (all.domains != before.domains || all.next_hop != before.next_hop);
  }

  // What the stopped node has in its store. Empty if it has none, or that cannot be read.
  const admin::Backup& Stored() {
    if (stored_) return *stored_;
    const std::string& file = files_.node().existing;
    const std::string bytes =
        HasNodeStore(file) ? ReadStoredSettings(node::DataDirectoryIn(file)) : "";
    if (!stored_.emplace().ParseFromString(bytes)) stored_->Clear();
    return *stored_;
  }

  // Whether options for the policy were given, and the stopped node's policy has them all.
  bool StoreHasPolicyOptions() {
    SetupAnswers before;
    Recall(files_.node().existing, before);
    if (!HasPolicyOptions() || (!given_.role.empty() && given_.role != before.role) ||
        (!given_.domains.empty() && given_.domains != before.domains) ||
        Stored().policies().empty())
      return false;
    const std::string& policy = Stored().policies(0).text();
    return PolicyWithAnswers(policy, given_).value_or("") == policy;
  }

  bool SetUpStoppedNode() {
    const bool has_ports = files_.HasPorts();
    const bool has_policy = StoreHasPolicyOptions();
    if (!services_.Prepare(/*node_runs=*/false) ||
        !PlanFiles({.ports = has_ports, .policy = !has_policy || files_.AreUntouched()}) ||
        (!has_ports && !files_.PlanServices(given_)))
      return false;
    const GeneratedFile& file = files_.node();
    const bool has_store = HasNodeStore(file.text);
    const bool needs_cluster =
        (files_.policy().differs && !files_.policy().edited() && !has_policy) ||
        (ChangesHostedDomains() && !CanStartNode(file.path)) ||
        (!given_.hostname.empty() && given_.hostname != node::HostnameIn(files_.InEffect()));
    if (has_store && needs_cluster && !file.existing.empty())
      return Refuse(
          "the node is stopped, and these settings are in its store. Start it, and run this "
          "command again");
    if (!files_.Write() || !restore_.InstallKeys(SecretsKeyFileOf(file.text))) return false;
    if (!Start(files_.InEffect())) {
      SayWhatRemains(has_store);
      if (has_store && HasPolicyOptions() && !has_policy) {
        steps_.Say("Policy",
                   "not compared: the node keeps the one in its store. To compare it, run "
                   "this command when the node runs",
                   /*ok=*/false);
      }
      return false;
    }
    if (!member_.Read(file.text, file.path)) return false;
    return !has_store || !restore_.empty() ||
           (services_.Prepare(/*node_runs=*/true) &&
            member_.Change(given_, services_, std::nullopt));
  }

  // Another role, and a backup MX that still has relay_domains, need a whole new policy.
  bool NeedsWholePolicy() const {
    SetupAnswers first;
    Recall(files_.node().existing, first);
    const std::string& policy = member_.policy();
    if (first.role.empty()) first.role = IsBackupMxPolicy(policy) ? "backup-mx" : "smarthost";
    if (!given_.role.empty() && given_.role != first.role) return true;
    return HasAnswers() && HasRelayDomain(policy) && HasGeneratedPolicy();
  }

  // Whether the options that the node file remembers describe the policy in effect.
  bool HasGeneratedPolicy() const {
    const std::string file = node::ReadConfigFile(files_.policy().path).text;
    const auto settings = [](const std::string& text) {
      return PolicySettingsOf(text).value_or(ConfigSettings());
    };
    return files_.AreUntouched() &&
           SettingsDistance(settings(file), settings(SplitPolicy(member_.policy()).rest)) == 0;
  }

  bool ChangeRunningNode() {
    const GeneratedFile& file = files_.node();
    // Start() waits until the node accepts mail, which one with the wrong secrets key never does.
    const bool answers = session_.NodeAnswers();
    if ((answers && !restore_.CheckRunningNode()) || !Start(files_.InEffect()) ||
        (!answers && !restore_.CheckRunningNode()) || !services_.Prepare(/*node_runs=*/true) ||
        !member_.Read(file.existing, file.path))
      return false;
    const std::string data_dir = node::DataDirectoryIn(file.existing);
    std::error_code error;
    if (!given_.data_dir.empty() && given_.data_dir != data_dir &&
        !std::filesystem::equivalent(given_.data_dir, data_dir, error))
      return Refuse("the node runs with the data directory " + data_dir);
    const bool is_whole = restore_.empty() && NeedsWholePolicy();
    if (is_whole && !HasGeneratedPolicy())
      return Refuse(
          "another --role would revert the changes since the installation; use `holdfast apply`");
    // The files decide nothing here. They serve a later run, and a start without the store.
    const bool records =
        HasAnswers() && files_.AreUntouched() && CheckMayWrite(given_.directory).ok();
    const bool writes = records || is_whole;
    if (writes && !PlanFiles({.node_runs = true, .ports = false, .policy = true})) return false;
    std::optional<std::string> policy;
    if (is_whole) policy = files_.policy().text + SplitPolicy(member_.policy()).marked;
    if (!restore_.empty()) policy = member_.policy();  // The backup's replaces it.
    if (!member_.Change(given_, services_, policy)) return false;
    adds_domains_ = policy.has_value();
    if ((writes && !files_.Write()) || !restore_.InstallKeys(SecretsKeyFileOf(file.text)))
      return false;
    if (member_.changed_ports()) SayOtherNodes(NodeIdOf(file.text));
    const bool may_restart = is_whole && file.differs;
    return !may_restart || RestartForNodeFile();
  }

  // The file's time also reveals a change by an earlier run that was interrupted.
  bool RestartForNodeFile() {
    const GeneratedFile& file = files_.node();
    admin::StatusResponse status;
    if (!session_.Call(&Stub::Status, admin::StatusRequest(), &status)) return false;
    const absl::Time started = absl::FromUnixSeconds(status.started().seconds()) +
                               absl::Nanoseconds(status.started().nanos());
    struct stat entry{};
    if (file.text == file.existing &&
        (stat(file.path.c_str(), &entry) != 0 || absl::TimeFromTimespec(entry.st_mtim) <= started))
      return true;
    awaits_start_ = !CanStartNode(file.path);
    if (awaits_start_ || !steps_.BeginChange("Node", "restart")) return true;
    if (!RestartThisNode(session_, "holdfastd", file.path)) return false;
    steps_.Say("Node", "restarted with the new node file");
    return true;
  }

  void Finish() {
    const std::string in_effect = member_.InEffect(files_.node().text);
    SetupAnswers all = request_.answers;
    Recall(files_.node().text, all);
    const bool awaits_start = awaits_start_ || member_.awaits_start();
    if (!restore_.Restore() ||
        (all.role == "backup-mx" &&
         !AddBackupDomains(steps_, all, adds_domains_ ? given_ : SetupAnswers())) ||
        !services_.Enable(request_.config(), in_effect, awaits_start) || request_.dry_run)
      return;
    if (all.role == "backup-mx" || !given_.domains.empty())
      CheckBackupDomains(steps_, given_.domains.empty() ? all.domains : given_.domains);
    RunTests(FactsOf(awaits_start ? member_.RanWith() : in_effect).value_or(NodeFacts()));
    if (!services_.options().empty())
      steps_.Say("Next", "`holdfast doctor` checks DNS and all nodes");
    if (awaits_start)
      steps_.Say("Node", "has a change stored for its next start; restart holdfastd", /*ok=*/false);
  }

  void JoinWithBundle() {
    std::string node_file;
    if (!Unpack() || !session_.ReadFile(request_.config(), SavedFormat::kConfiguration, &node_file))
      return;
    if (FileExists(node::ServicesCopyPath(request_.config())) &&
        !session_.Check(ProvideServicesCopy(node_file, request_.config())))
      return;
    if (!Start(WithLocalSettings(node_file, request_.config())))
      return steps_.Say("Next", "when all new nodes run, `holdfast doctor` checks the cluster");
    steps_.Say("Cluster", "`holdfast cluster status` shows the progress");
    if (request_.bundle != "-") {
      steps_.Say("Bundle",
                 "delete it here and where it was created, because it contains private keys: rm " +
                     request_.bundle);
    }
    CheckAfterJoining(steps_);
  }

  // For a node that was not started.
  void SayWhatRemains(bool has_store) {
    if (request_.dry_run)
      return steps_.Say("Next", "further steps cannot be checked, because no node is ready");
    constexpr const char* kAgain = "Not in effect yet. When the node runs, run this command again.";
    const SetupAnswers& all = request_.answers;
    if (all.role == "backup-mx" && all.hosted_domains) {
      steps_.Say("Domain",
                 all.relay_meanwhile && !IsForwarderOnly(all)
                     ? "Recipient verification and backscatter protection are not in effect "
                       "yet. When the node runs, run this command again."
                     : kAgain,
                 /*ok=*/false);
    }
    const std::string in_effect = files_.InEffect();
    // Ports alone do not need the store to be read.
    if (services_.OptionsLeft({}, in_effect).empty() && restore_.empty()) return;
    const bool restores = restore_.IsLeft(Stored());
    if (restores) steps_.Say("Restore", kAgain, /*ok=*/false);
    std::vector<std::string> options = services_.OptionsLeft(Stored(), in_effect);
    if (!options.empty()) steps_.Say("Services", kAgain, /*ok=*/false);
    if (restores) options.emplace_back("--restore");
    if (options.empty()) steps_.Say("Settings", "the node's store already has these options");
    // Without systemd, an installation is two runs of one command, and scripts expect 0 from both.
    if (has_store && !options.empty()) {
      session_.Fail(format(
          "not finished: a stopped node cannot store {}. Start it, and run this command again",
          fmt::join(options, ", ")));
    }
  }

  void SayOtherNodes(uint64_t node_id) {
    admin::ClusterStatusResponse cluster;
    if (!session_.Ask(&Stub::ClusterStatus, admin::ClusterStatusRequest(), &cluster).ok()) return;
    std::vector<std::string> others;
    for (const auto& node : cluster.nodes()) {
      if (node.node_id() == node_id || node.store_only()) continue;
      others.push_back(node.hostname().empty() ? format("node {}", node.node_id())
                                               : node.hostname());
    }
    if (others.empty()) return;
    steps_.Say(
        "Other nodes",
        format("ports change only on this node; the policy, certificates and keys apply to all. "
               "`holdfast apply` also changes those of {}",
               fmt::join(others, ", ")),
        /*ok=*/false);
  }

  // Scripts are never prompted.
  bool MayAsk() const { return !request_.yes && !session_.json() && !session_.in().eof(); }

  // Prompts for a value. An empty answer selects `usual`.
  std::string Ask(std::string_view question, const std::string& usual) {
    if (!MayAsk()) return usual;
    session_.out() << question << (usual.empty() ? "" : format("  [{}]", usual)) << "  "
                   << std::flush;
    std::string answer;
    std::getline(session_.in(), answer);
    // Time spent at the prompt does not count against --timeout.
    session_.AllowSeconds(session_.options().timeout_seconds);
    answer = Trimmed(answer);
    return answer.empty() ? usual : answer;
  }

  // Repeats until the answer is valid. Without prompts, ReadAnswers() reports the error later.
  void AskFor(std::string* answer, std::string_view question, const std::string& usual,
              absl::Status (*read)(std::string&)) {
    while (answer->empty()) {
      *answer = Ask(question, usual);
      const absl::Status status = read(*answer);
      if (status.ok() || !MayAsk()) return;
      session_.out() << Shown(Message(status)) << '\n';
      answer->clear();
    }
  }

  bool Agrees(std::string_view question, bool asked_for) {
    if (asked_for || !MayAsk()) return asked_for;
    const std::string answer = Ask(question, "yes");
    return answer.starts_with('y') || answer.starts_with('Y');
  }

  bool AskForSettings() {
    SetupAnswers& answers = request_.answers;
    // A node from a bundle does not know the options of the first node.
    if (ParseMemberFile(files_.node().existing).value_or(config::NodeConfig()).cluster().join() &&
        !MayAsk() && answers.postmaster.empty()) {
      return Refuse(
          "this node has its settings from the cluster. It takes these options while it runs. "
          "See also `holdfast apply --help`");
    }
    AskFor(&answers.role, "Role:  1 smarthost  2 backup MX  3 bulk mail", "1", ReadRole);
    AskFor(&answers.hostname, "Fully qualified host name:", OwnName(), ReadHostname);
    AskFor(&answers.postmaster,
           "Address that receives postmaster and root mail:", restore_.postmaster(),
           ReadPostmaster);
    if (answers.role == "backup-mx" && answers.domains.empty()) {
      std::string domain;
      AskFor(&domain, "Domain to be a backup MX for:", "", ReadDomain);
      if (!domain.empty()) answers.domains = {domain};
    }
    return true;
  }

  bool Unpack() {
    std::string text;
    if (!session_.ReadFile(request_.bundle, SavedFormat::kConfiguration, &text)) return false;
    const absl::StatusOr<admin::Bundle> bundle = ReadBundle(text);
    if (!session_.Check(bundle.status())) return false;
    const std::string& directory = bundle->directory();
    const std::string asked = std::exchange(request_.answers.directory, directory);
    if (asked != directory && asked != SetupAnswers().directory) {
      session_.err() << format("note: --directory is ignored, because the bundle is for {}\n",
                               Shown(directory));
    }
    if (!session_.Check(CheckMayWrite(directory))) return false;
    if (!FileExists(request_.config())) {
      if (!CheckBeforeUnpacking(steps_, *bundle, request_.config())) return false;
      steps_.MarkChanged();
    }
    if (!session_.Check(MakeNodeDirectory(directory)) || !session_.Check(UnpackBundle(*bundle))) {
      return false;
    }
    steps_.Say("Settings", format("node {} has its files in {}", bundle->node_id(), directory));
    return true;
  }

  void RunTests(const NodeFacts& facts) {
    std::string postmaster = request_.answers.postmaster;
    if (postmaster.empty()) {
      admin::PolicyShowResponse policy;
      if (!session_.Call(&Stub::PolicyShow, admin::PolicyShowRequest(), &policy)) return;
      postmaster = PostmasterOf(policy.policy_text());
    }
    const std::string domain = DomainOf(postmaster);
    if (domain.empty()) {
      return steps_.Say("Test mail", "not sent: the policy has no postmaster", /*ok=*/false);
    }
    if (Agrees(format("Test outbound SMTP by connecting to the mail server of {}?", domain),
               request_.try_way_out)) {
      TestOutbound(steps_, domain);
    } else {
      steps_.Say(kOutboundStep, "not tested (use --test-route)");
    }
    if (Agrees(format("Send a test mail to {}?", postmaster), request_.test_mail)) {
      SendTestMail(steps_, facts, postmaster);
    } else {
      steps_.Say("Test mail", "not sent (use --test-mail)");
    }
  }

  Session& session_;
  Steps steps_;
  SetupRequest request_;
  SetupMember member_;
  SetupServices services_;
  SetupRestore restore_;
  SetupFiles files_;
  std::optional<admin::Backup> stored_;
  SetupAnswers given_;         // Only the options of this run.
  bool adds_domains_ = true;   // False: `member_` has dealt with those in `given_`.
  bool awaits_start_ = false;  // The node file has changed, and nothing can restart the node.
};

void AddServiceOptions(CLI::App& setup, ServiceOptions& options) {
  setup.add_flag("--acme", options.acme,
                 "obtain and renew TLS certificates from Let's Encrypt; opens port 80");
  setup.add_flag("--accept-terms", options.accept_terms, "accept the ACME CA's terms of service");
  setup
      .add_option("--shared-name", options.shared_names,
                  "name with the addresses of all nodes, for which ACME also obtains a certificate")
      ->delimiter(',');
  setup.add_option("--acme-directory", options.acme_directory, "directory URL of another ACME CA");
  setup.add_option(
      "--acme-authority", options.acme_authority_file,
      "PEM certificates that verify that directory's server; default: the system's CAs");
  setup.add_option("--acme-address", options.acme_address,
                   "answer ACME challenges on this address instead, behind a web server");
  setup.add_option("--tls-file", options.tls_files,
                   "PEM files with a certificate, its chain and its key, to store in the cluster");
  setup.add_flag("--submission", options.submission, "open ports 587 and 465 for SMTP AUTH");
  setup.add_flag("--api", options.api, "serve the HTTP API on port 443");
  setup.add_option("--api-address", options.api_address, "serve the HTTP API on this address");
  setup.add_flag("--console", options.console, "serve the web console over HTTPS on port 7443");
  setup.add_option("--console-address", options.console_address,
                   "the same as --console, on this address");
  setup.add_option("--dkim", options.dkim_domains, "create a DKIM key for this sender domain")
      ->delimiter(',');
  setup.add_option("--return-domain", options.return_domain,
                   "domain that receives the bounces of the stream `bulk`; opens port 25");
  setup.add_option("--unsubscribe-url", options.unsubscribe_url,
                   "public URL of the HTTP API, for one-click unsubscribe in the stream `bulk`");
  setup.add_flag("--remote-admin", options.remote_admin,
                 "open port 7027 for remote administration, as `cluster grow` does");
}

void AddOptions(CLI::App* setup, SetupRequest& request) {
  SetupAnswers& answers = request.answers;
  setup->add_option("--role", answers.role, "role of this relay")
      ->check(CLI::IsMember({"smarthost", "backup-mx", "bulk"}, CLI::ignore_case));
  setup->add_option("--hostname", answers.hostname, "fully qualified public name of this host");
  setup->add_option("--postmaster", answers.postmaster,
                    "address that receives postmaster and root mail");
  setup
      ->add_option("--trust", answers.trusted,
                   "network that may relay to any destination, in addition to this machine")
      ->delimiter(',');
  setup->add_option("--domain", answers.domains, "domain that a backup MX accepts mail for")
      ->delimiter(',');
  setup->add_option("--next-hop", answers.next_hop,
                    "deliver to this host instead of the MX hosts: a provider's relay, or the "
                    "primary server of a backup MX, such as smtp.example.net:587; `none` for "
                    "domains that have only aliases");
  setup->add_option(
      "--listen", answers.listen,
      "SMTP listen address; default: port 25, on loopback only unless there are other clients");
  AddServiceOptions(*setup, request.services);
  setup->add_option("--directory", answers.directory, "configuration directory")
      ->capture_default_str();
  setup->add_option("--data", answers.data_dir, "data directory; default: /var/lib/holdfast");
  setup->add_flag("--test-route,--try-way-out", request.try_way_out,
                  "test outbound SMTP by connecting to the mail server of the postmaster address");
  setup->add_flag("--test-mail", request.test_mail, "send a test mail to the postmaster");
  setup->add_flag("--yes", request.yes, "do not prompt; use defaults for missing options");
  setup->add_option(
      "--bundle", request.bundle,
      "set up a further node from a bundle of `holdfast cluster grow` or `cluster replace`");
  setup->add_flag("--dry-run", request.dry_run,
                  "only print what would change; with --bundle, check that its ports are free and "
                  "that its peers can be reached");
  setup
      ->add_option("--wait", request.wait_seconds,
                   "also wait this long for a connection to its peer port")
      ->check(CLI::Range(0, 3600))
      ->needs("--dry-run")
      ->needs("--bundle");
  CLI::Option* const restore =
      setup->add_option("--restore", request.backup, "restore this backup into the new node")
          ->check(CLI::ExistingFile.description(""))
          ->excludes("--bundle")
          ->excludes("--dry-run");
  setup->add_option("--secrets-key", request.secrets_key, "the secrets.key of the backup's cluster")
      ->needs(restore);
}

}  // namespace

void AddSetup(CLI::App& app, Session& session) {
  CLI::App* const setup =
      app.add_subcommand("setup", "Configure and start a node on this machine, and test delivery");
  const auto request = std::make_shared<SetupRequest>();
  AddOptions(setup, *request);
  setup->footer(
      "You can run it again with more options: earlier ones are kept, and your edits are never\n"
      "overwritten. Exit code 1 if an option cannot take effect because of such an edit. A change\n"
      "of ports restarts a running node; without a supervisor, it is stored for the next start.\n"
      "Examples:\n"
      "  holdfast setup\n"
      "  holdfast setup --role smarthost --hostname relay.example.com --postmaster ops@example.com "
      "--yes\n"
      "  holdfast setup --acme --accept-terms --submission --dkim example.com\n"
      "  holdfast setup --restore holdfast.backup --secrets-key secrets.key\n"
      "  holdfast setup --bundle node2.bundle");
  session.OnLocal(setup, [&session, request, &app] {
    if (app.count("--timeout") == 0) session.AllowSeconds(kSetupSeconds);
    if (!request->bundle.empty() && !request->services.empty()) {
      throw CLI::ValidationError("--bundle",
                                 "a bundle has its own services; add others in a second run");
    }
    if (request->dry_run && !request->bundle.empty())
      return CheckBundleHere(session, request->bundle, request->wait_seconds);
    // The node may have another working directory.
    std::string& directory = request->answers.directory;
    directory = std::filesystem::absolute(directory).lexically_normal().string();
    if (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
    Setup(session, *request).Run();
  });
}

}  // namespace holdfast::cli
