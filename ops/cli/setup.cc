// `holdfast setup`: configures and starts the first node and tests delivery, or sets up a further
// node from its bundle.
#include <fmt/ranges.h>
#include <grp.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <istream>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "ops/cli/commands.h"
#include "ops/cli/formats/config_settings.h"
#include "ops/cli/join_checks.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"
#include "ops/cli/setup/bundle.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/secrets_key.h"
#include "ops/cli/setup/setup_plan.h"
#include "ops/cli/setup_member.h"
#include "ops/cli/setup_restore.h"
#include "ops/cli/setup_services.h"
#include "ops/cli/setup_steps.h"

namespace holdfast::cli {
namespace {

using Stub = admin::Admin::Stub;

constexpr double kSetupSeconds = 300;
constexpr const char* kUser = "holdfast";
constexpr mode_t kDirectoryMode = 0750;
constexpr std::string_view kNodeFile = "node.textproto";
constexpr std::string_view kApplyAdvice =
    "While it runs at feature level 5, `setup` takes --trust, --next-hop, --listen and the service "
    "options, without the others. See also `holdfast apply --help`";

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
  std::string policy() const { return answers.directory + "/policy.textproto"; }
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

// For installations without the package. The node's user gets read access.
absl::Status MakeNodeDirectory(const std::string& path) {
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(path));
  const group* const own = getgrnam(kUser);
  struct stat made {};
  // Permissions that differ from MakeDirectory()'s were set on purpose and are kept.
  const bool is_ours = stat(path.c_str(), &made) == 0 && made.st_uid == 0 && made.st_gid == 0 &&
                       (made.st_mode & 0777) == 0700;
  if (geteuid() != 0 || own == nullptr || !is_ours) return absl::OkStatus();
  if (chown(path.c_str(), 0, own->gr_gid) == 0 && chmod(path.c_str(), kDirectoryMode) == 0) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot give the node read access to {}", path);
}

// Checked before any question is asked.
absl::Status CheckMayWrite(const std::string& directory) {
  std::string place = directory;
  if (access(place.c_str(), F_OK) != 0 && errno == ENOENT) {
    place = std::filesystem::absolute(directory).lexically_normal().parent_path().string();
  }
  if (access(place.c_str(), W_OK | X_OK) == 0) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition, "cannot write to {}: {}{}", place,
                    std::strerror(errno), geteuid() == 0 ? "" : "; run the command as root");
}

// A file that `setup` generates.
struct GeneratedFile {
  std::string path;
  std::string existing;      // Empty: there is no file yet.
  std::string appended;      // The end of `existing`, which is kept and is not an edit.
  std::string text;          // For the current answers.
  ConfigSettings requested;  // The settings that result from the options of this run.
  ConfigSettings missing;    // Those of them that `existing` lacks.
  ConfigSettings dropped;    // The settings of `existing` that `text` lacks.
  bool differs = false;      // `existing` has other settings than `text`.

  std::string head() const { return existing.substr(0, existing.size() - appended.size()); }
  bool edited() const { return !existing.empty() && !IsUntouched(head()); }

  // `baseline` is the text without the options of this run.
  void Plan(const std::string& generated, const std::string& baseline,
            std::optional<ConfigSettings> (*parse)(std::string_view)) {
    text = edited() ? existing : Signed(generated) + appended;
    const ConfigSettings all = parse(generated).value_or(ConfigSettings());
    const ConfigSettings present = parse(head()).value_or(ConfigSettings());
    requested = SettingsWithout(all, parse(baseline).value_or(ConfigSettings()));
    missing = SettingsWithout(requested, present);
    dropped = SettingsWithout(present, all);
    differs = !existing.empty() && SettingsDistance(all, present) != 0;
  }
};

class Setup {
 public:
  Setup(Session& session, SetupRequest request)
      : session_(session),
        steps_(session, request.dry_run),
        request_(std::move(request)),
        member_(steps_),
        services_(steps_, request_.services),
        restore_(steps_, request_.backup, request_.secrets_key) {}

  void Run() {
    Work();
    steps_.End();
  }

 private:
  void Work() {
    if (!restore_.Prepare()) return;
    const SetupAnswers given = request_.answers;
    const bool written = request_.bundle.empty() ? WriteFiles() : Unpack();
    std::string node_file = node_.text;
    if (!written || (node_file.empty() && !session_.ReadFile(request_.config(), &node_file)))
      return;
    const std::string in_effect = member_.InEffect(node_file);
    const absl::StatusOr<NodeFacts> facts = FactsOf(in_effect);
    if (!session_.Check(facts.status())) return;
    if (!restore_.InstallKeys(SecretsKeyFileOf(node_file))) return;
    if (facts->socket.starts_with('/')) session_.options().socket = facts->socket;
    CheckName(steps_, facts->hostname);
    const bool was_running = session_.NodeAnswers();
    SetupAnswers all = request_.answers;
    Recall(node_file, all);
    const bool is_backup = all.role == "backup-mx" && request_.bundle.empty();
    if (!StartNode(steps_, request_.config(), *facts)) {
      return SayWhatRemains(all, is_backup);
    }
    if (!request_.bundle.empty()) {
      steps_.Say("Cluster", "`holdfast cluster status` shows the progress");
      if (request_.bundle != "-") {
        steps_.Say(
            "Bundle",
            format(
                "delete it here and where it was created, because it contains private keys: rm {}",
                request_.bundle));
      }
      return CheckAfterJoining(steps_);
    }
    const bool regenerated = was_running && node_.differs && !node_.edited();
    const ServiceOptions& services = services_.options();
    if (request_.dry_run && node_file != node_.existing && services.concern_node_file())
      steps_.BeginChange("Node", "restart");
    if (regenerated || services_changed_ || services.concern_node_file())
      SayOtherNodes(facts->node_id);
    // The backup's policy replaces the generated one.
    if ((restore_.empty() ? UpdateClusterPolicy() : restore_.Restore()) &&
        (!is_backup || AddBackupDomains(steps_, all, given)) &&
        services_.Enable(request_.config(), in_effect) && !request_.dry_run) {
      RunTests(*facts);
      if (!services.empty()) steps_.Say("Next", "`holdfast doctor` checks DNS and all nodes");
    }
    if (regenerated && !services.concern_node_file()) {
      steps_.Say("Node file",
                 request_.dry_run ? "would need `holdfast node restart`"
                                  : "Not in effect yet. Run `holdfast node restart`.",
                 /*ok=*/false);
    }
  }

  // For a node that was not started.
  void SayWhatRemains(const SetupAnswers& all, bool is_backup) {
    if (request_.dry_run)
      return steps_.Say("Next", "further steps cannot be checked, because no node is ready");
    constexpr const char* kAgain = "Not in effect yet. When the node runs, run this command again.";
    if (is_backup && all.hosted_domains && !policy_.text.empty()) {
      steps_.Say("Domain",
                 all.relay_meanwhile
                     ? "Recipient verification and backscatter protection are not in effect "
                       "yet. When the node runs, run this command again."
                     : kAgain,
                 /*ok=*/false);
    }
    if (!request_.bundle.empty())
      steps_.Say("Next", "when all new nodes run, `holdfast doctor` checks the cluster");
    if (!restore_.empty()) steps_.Say("Restore", kAgain, /*ok=*/false);
    if (!services_.options().empty()) steps_.Say("Services", kAgain, /*ok=*/false);
    if (PolicyFileChanged()) {
      steps_.Say("Policy",
                 format("Not in effect yet. When the node runs, run `holdfast policy apply {}`.",
                        policy_.path),
                 /*ok=*/false);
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
        format(
            "ports change only on this node; the policy, certificates and keys apply to all. {} {}",
            node_.differs ? "Check the listeners in the node files of"
                          : "Give the same TLS and port options to `holdfast setup` on",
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

  void AskForSettings() {
    SetupAnswers& answers = request_.answers;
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
  }

  bool WriteFiles() {
    SetupAnswers& answers = request_.answers;
    const SetupAnswers given = answers;
    node_.path = request_.config();
    policy_.path = request_.policy();
    if (!ReadExisting(node_)) return false;
    if (!node_.existing.empty() && !restore_.CheckOwnNode(SecretsKeyFileOf(node_.existing)))
      return false;
    if (RecordsLatestOptions()) node_.appended = AppendedText(node_.existing);
    const bool node_runs = FindRunningNode(session_, node_.existing);
    if (node_runs && !restore_.CheckRunningNode()) return false;
    if (!services_.Prepare(node_runs)) return false;
    if (node_runs) member_.Read(node_.existing);
    if (restore_.empty() && member_.Handles(given)) return ChangeInCluster();
    // Recorded only where it opens port 25, because a changed node file means a restart.
    SetupAnswers known = answers;
    Recall(node_.existing, known);
    if (!node_.edited() && known.listen.empty() && known.trusted.empty()) {
      answers.return_domain = services_.options().return_domain;
    }
    if (FileExists(node_.path) && Remark(answers) == Remark(SetupAnswers())) return KeepFiles();
    if (!session_.Check(CheckMayWrite(answers.directory)) || !ReadExisting(policy_)) return false;
    Recall(node_.existing, answers);
    if (!HasOwnAnswers()) return false;
    if (getpwnam(kUser) != nullptr && geteuid() == 0) answers.user = kUser;
    answers.recipient_delimiter =
        node_.existing.empty() ||
        policy_.existing.find("\nrecipient_delimiter:") != std::string::npos;
    ChooseDomainKind(answers, node_runs);
    answers.ipv6 = ListensOnIpv6();
    const SetupAnswers baseline = AnswersWithout(answers, given);
    AskForSettings();
    if (!session_.Check(ReadAnswers(answers))) return false;
    policy_.Plan(PolicyText(answers), PolicyText(baseline), PolicySettingsOf);
    node_.Plan(NodeFileText(answers), NodeFileText(baseline), NodeSettingsOf);
    const bool policy_fits = CanHoldOptions(policy_);
    if (!CanHoldOptions(node_) || !policy_fits) return false;
    if (!services_.ExtendNodeFile(node_.existing, node_.text) || !OwnsServices()) return false;
    const std::string key = answers.directory + "/secrets.key";
    if (!FileExists(key) && node_.existing.find(key) != std::string::npos) {
      session_.Fail(
          format("{} is missing, and a new key could not decrypt the node's secrets. Restore it "
                 "from a copy with `holdfast secret key add`, or "
                 "start over with `holdfast secret key create`",
                 key));
      return false;
    }
    if (!FileExists(key)) steps_.BeginChange("Settings", "create " + key);
    if (request_.dry_run) return Write(policy_) && Write(node_);
    // The node file is written last: its presence means that the set is complete.
    return session_.Check(MakeNodeDirectory(answers.directory)) && restore_.InstallKeys(key) &&
           (FileExists(key) || session_.Check(CreateSecretsKey(key))) && Write(policy_) &&
           Write(node_);
  }

  bool ChangeInCluster() {
    const std::string before = member_.InEffect(node_.existing);
    if (!member_.Change(request_.answers, services_)) return false;
    services_changed_ = member_.InEffect(node_.existing) != before;
    return true;
  }

  // A node from a bundle does not know the options of the first node.
  bool HasOwnAnswers() {
    const bool has_joined =
        ParseMemberFile(node_.existing).value_or(config::NodeConfig()).cluster().join();
    if (!has_joined || MayAsk() || !request_.answers.postmaster.empty()) return true;
    session_.Fail(
        format("nothing was changed, because this node has its settings from the cluster. {}",
               kApplyAdvice));
    return false;
  }

  // An edit would make the outdated services of the node file override those of the cluster.
  bool OwnsServices() {
    if (!member_.has_services() ||
        node::ServiceFieldsOf(node_.text) == node::ServiceFieldsOf(node_.existing))
      return true;
    session_.Fail(
        format("nothing was changed, because this node has its services from the cluster. {}",
               kApplyAdvice));
    return false;
  }

  // After `cluster grow`, versions up to 0.3.0 put new options only into the policy file.
  bool RecordsLatestOptions() const {
    std::error_code ignored;
    return AppendedText(node_.existing).starts_with(kServiceHeading) ||
           std::filesystem::last_write_time(policy_.path, ignored) <=
               std::filesystem::last_write_time(node_.path, ignored);
  }

  // Without an option for the generated settings, only services are added.
  bool KeepFiles() {
    node_.text = node_.existing;
    if (!services_.ExtendNodeFile(node_.existing, node_.text)) return false;
    if (node_.text != node_.existing) return OwnsServices() && Write(node_);
    steps_.Say("Settings", format("{} already exists and is kept", node_.path));
    return true;
  }

  // Commands of earlier versions, and a port 25 that is already public, stay on IPv4.
  bool ListensOnIpv6() const {
    constexpr std::string_view kIpv6 = "\"[::]:25\"";
    if (node_.head().find(kIpv6) != std::string::npos) return true;
    return !services_.options().empty() && !node_.edited() &&
           node_.existing.find("]:25\"") == std::string::npos &&
           node_.existing.find("\"0.0.0.0:25\"") == std::string::npos && HasIpv6();
  }

  // The relay_domains of an earlier release, and those of an edited policy, are left as they are.
  void ChooseDomainKind(SetupAnswers& answers, bool node_runs) {
    const bool relays = HasRelayDomain(policy_.existing);
    answers.hosted_domains =
        answers.recipient_delimiter &&
        (!relays || policy_.existing.find("\ndomain_profiles {") != std::string::npos);
    if (node_.existing.empty()) {
      answers.relay_meanwhile = !CanStartNode(node_.path);
    } else if (relays) {
      answers.relay_meanwhile = policy_.edited() || !node_runs;
    }
  }

  bool ReadExisting(GeneratedFile& file) {
    return !FileExists(file.path) || session_.ReadFile(file.path, &file.existing);
  }

  // Fails with `problem` and the settings that the user has to enter.
  void FailWithSettings(const std::string& problem, const ConfigSettings& settings) {
    const std::vector<std::string> lines = SettingLines(settings);
    if (session_.json()) {
      steps_.Say("Settings", format("{} {}", problem, fmt::join(lines, " ")), /*ok=*/false);
    }
    session_.Fail(problem);
    for (const std::string& line : lines) session_.err() << "  " << Shown(line) << '\n';
  }

  // An edited file is never overwritten, so it must have the requested settings already.
  bool CanHoldOptions(const GeneratedFile& file) {
    if (!file.edited() || file.missing.empty()) return true;
    FailWithSettings(format("nothing was changed, because {} was edited. Add or change these "
                            "settings there, then run this command again:",
                            file.path),
                     file.missing);
    return false;
  }

  bool Write(const GeneratedFile& file) {
    if (file.edited() && file.existing == file.text) {
      steps_.Say("Settings", format("{} was edited and is kept", file.path), /*ok=*/false);
    } else if (file.existing == file.text) {
      steps_.Say("Settings", format("{} is unchanged", file.path));
    } else if (steps_.BeginChange("Settings", "write " + file.path)) {
      const NewFileOptions options{.replace = true, .keep_rights = true};
      if (!session_.Check(WriteNewFile(file.path, file.text, options))) return false;
      steps_.Say("Settings", format("{} written", file.path));
    }
    return true;
  }

  bool Unpack() {
    std::string text;
    if (!session_.ReadFile(request_.bundle, &text)) return false;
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

  bool PolicyFileChanged() const { return policy_.differs && !policy_.edited(); }

  // True if the cluster's policy needs no change by hand; otherwise fails with the change.
  bool NeedsNoEdit(const ConfigSettings& in_effect, const ConfigSettings& missing) {
    const ConfigSettings obsolete =
        policy_.edited()
            ? ConfigSettings()
            : SettingsWithout(policy_.dropped, SettingsWithout(policy_.dropped, in_effect));
    if (missing.empty() && obsolete.empty()) return true;
    FailWithSettings(format("Not in effect yet: the configuration has changed since `setup` "
                            "generated it. Run `holdfast policy show > FILE`, {} these settings, "
                            "and run `holdfast policy apply FILE`:",
                            missing.empty() ? "remove" : "add or change"),
                     missing.empty() ? obsolete : missing);
    return false;
  }

  // A node reads its policy file only at the first start. The new file is applied only if all is
  // still as `setup` generated it here; otherwise that would revert later changes. An edited node
  // file no longer records the options, and a node from a bundle never had them.
  bool UpdateClusterPolicy() {
    if (node_.existing.empty() || policy_.text.empty()) return true;
    admin::PolicyShowResponse current;
    if (!session_.Call(&Stub::PolicyShow, admin::PolicyShowRequest(), &current)) return false;
    const ConfigSettings in_effect =
        PolicySettingsOf(current.policy_text()).value_or(ConfigSettings());
    const ConfigSettings missing = SettingsWithout(policy_.requested, in_effect);
    const PolicyParts parts = SplitPolicy(current.policy_text());
    if (node_.edited() || policy_.edited() || policy_.existing.empty() ||
        !IsUntouched(parts.rest)) {
      return NeedsNoEdit(in_effect, missing);
    }
    if (missing.empty() && !PolicyFileChanged()) return true;
    const std::string text = policy_.text + parts.marked;
    if (!ApplySetupPolicy(steps_, current, text, policy_.path)) return false;
    if (!request_.dry_run) NoteRemovedSettings(session_, current.policy_text(), text);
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
  GeneratedFile node_;
  GeneratedFile policy_;
  bool services_changed_ = false;  // Those that the cluster holds for this node.
};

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
                    "primary server of a backup MX, such as smtp.example.net:587");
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
      "overwritten. Exit code 1 if an option cannot take effect because of such an edit. The "
      "options\n"
      "for TLS and further ports restart a running node.\n"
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
