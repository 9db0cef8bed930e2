#include "node/daemon.h"

#include <grpc/support/log.h>
#include <sched.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <memory>
#include <thread>

#include <filesystem>
#include "base/clock.h"
#include "base/log.h"
#include "base/log_writer.h"
#include "base/status.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/maintenance/member_file.h"
#include "node/common/guarded_clock.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "node/config/process.h"
#include "node/node.h"
#include "node/open_files.h"
#include "node/replication/peers/peer_room.h"
#include "node/runtime/store/node_store.h"
#include "node/standalone.h"

namespace holdfast::node {
namespace {

constexpr int kFatal = 1;
constexpr int kBadConfiguration = 2;
constexpr int kReexecute = -1;  // Not an exit code.
constexpr absl::Duration kFailureReportTimeout = absl::Seconds(2);
constexpr std::chrono::milliseconds kFailureReportPoll(20);

int Refuse(int code, const absl::Status& status) {
  FinishLog(format("holdfastd: {}\n", Message(status)));
  return code;
}

// The signals that the main thread waits for; blocked in every thread.
sigset_t BlockSignals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  signal(SIGPIPE, SIG_IGN);
  return set;
}

// The threads of a node wake each other thousands of times a second. Whoever gets work then waits
// until the other one pauses, instead of interrupting it, and finds more of it. All threads that
// are started later inherit this.
void LetThreadsFinishFirst() {
  const sched_param none{};
  // Where an administrator chose otherwise, that counts.
  if (sched_getscheduler(0) == SCHED_OTHER) (void)sched_setscheduler(0, SCHED_BATCH, &none);
}

// While the node waits for others; a SIGHUP has nothing to reload yet.
bool StopWasAsked(const sigset_t& signals) {
  const timespec at_once{0, 0};
  const int number = sigtimedwait(&signals, nullptr, &at_once);
  return number == SIGTERM || number == SIGINT;
}

void StartLog(const NodeSettings& settings) {
  std::error_code error;
  const std::filesystem::path data_dir = std::filesystem::absolute(settings.data_dir, error);
  StartProcessLogWriter({.needed_path = std::filesystem::exists(data_dir, error)
                                            ? data_dir
                                            : data_dir.parent_path()});
  ConfigureLog({.level = settings.log_level,
                .format = settings.log_format,
                .node = std::to_string(settings.node_id.value())});
}

void GreetOnTerminal(const NodeSettings& settings) {
  if (isatty(STDERR_FILENO) == 0) return;
  std::fputs(StandaloneBanner(settings, program_invocation_name).c_str(), stderr);
  // The steps of the start would scroll it away. Node::Start() restores the level.
  SetLogLevel(LogLevel::kWarn);
}

void LogWarnings(const ConfigResult<NodeSettings>& config, const std::string& config_file) {
  for (const ConfigProblem& warning : config.warnings) {
    Log(LogLevel::kWarn, "node_file_warning",
        {{"file", config_file},
         {"line", warning.line},
         {"column", warning.column},
         {"reason", warning.text}});
  }
}

void LogMemoryBudgets(const NodeSettings& settings) {
  if (settings.memory_scale_permille == 1000) return;
  Log(LogLevel::kInfo, "memory_budgets",
      {{"limit_bytes", settings.memory_limit_bytes},
       {"body_memtable_bytes", settings.storage.body_memtable_bytes},
       {"state_memtable_bytes", settings.storage.state_memtable_bytes},
       {"cache_bytes", settings.storage.cache_bytes},
       {"sessions_bytes", settings.sessions.memory_bytes_max},
       {"attempts_bytes", settings.attempts.memory_bytes_max}});
}

// What a running node can take over from a changed file; the rest is named.
void Reload(Node& node, const NodeSettings& running, const std::string& running_text,
            const std::string& config_file) {
  if (absl::Status status = node.ReloadCertificates(); !status.ok()) {
    Log(LogLevel::kError, "reload_failed", {{"what", "certificates"}, {"reason", Message(status)}});
  }
  if (config_file.empty()) return;
  node.CheckPolicyFile();
  FileText file = ReadConfigFile(config_file);
  file.text = WithSavedSettings(file.text, config_file);
  const ConfigResult<NodeSettings> config =
      ReadNodeConfig(file.text, {.to_run = true, .memory_limit_bytes = running.memory_limit_bytes});
  if (!file.problems.empty() || !config.ok()) {
    const std::string why = !file.problems.empty() ? file.problems.front().ToString(config_file)
                                                   : config.problems.front().ToString(config_file);
    Log(LogLevel::kError, "reload_failed", {{"what", "node file"}, {"reason", why}});
    return;
  }
  LogWarnings(config, config_file);
  SetLogLevel(config.settings.log_level);
  const std::string restart = SettingsThatNeedRestart(running_text, file.text);
  Log(LogLevel::kInfo, "reloaded",
      {{"applied", "certificates, log level"},
       {"needs_restart", restart.empty() ? "nothing" : restart}});
}

absl::Status WithOverrideHint(const absl::Status& unbound, const NodeSettings& settings) {
  if (!ReadMemberFile(settings.data_dir).settings().has_services()) return unbound;
  return MakeStatus(unbound.code(),
                    "{}. To override a port that the cluster has stored, set that field in a node "
                    "file",
                    Message(unbound));
}

// Also gives up root.
absl::Status TakeDataDirectory(const NodeSettings& settings) {
  // StoreWait tries again, unless that needs root.
  const bool can_wait = WaitsForRepair() && (settings.user.empty() || geteuid() != 0);
  if (absl::Status made = EnsureDataDirectory(settings.data_dir); !made.ok() && !can_wait)
    return made;
  if (settings.user.empty()) {
    if (geteuid() == 0)
      Log(LogLevel::kWarn, "running_as_root", {{"advice", "set `user` in the node file"}});
    return absl::OkStatus();
  }
  HOLDFAST_RETURN_IF_ERROR(GiveDirectoryTo(settings.data_dir, settings.user));
  HOLDFAST_RETURN_IF_ERROR(DropPrivileges(settings.user));
  SetPrivateFileModes();  // With the user the kernel has changed whether we may be dumped.
  return absl::OkStatus();
}

// StoreWait has told the peers of a store that is damaged or missing, with its remedy.
bool IsReportedLoss(const absl::Status& error, const NodeSettings& settings) {
  return absl::IsDataLoss(error) || (absl::IsFailedPrecondition(error) &&
                                     !NodeStoreExists(settings, ProcessClock()).value_or(true));
}

// Returns at a signal to stop.
void ServeSignals(const sigset_t& signals, const std::function<void()>& reload) {
  while (true) {
    int number = 0;
    if (sigwait(&signals, &number) != 0) continue;
    if (number != SIGHUP) return;
    reload();
  }
}

// `unreported`: gets the error of a failed start, unless the peers know it.
int RunNode(const ConfigResult<NodeSettings>& config, const std::string& config_text,
            const std::string& config_file, LevelRange levels,
            std::span<const ConsoleFile> console_files, absl::Status& unreported) {
  const NodeSettings settings =
      config_file.empty() ? AsStandalone(config.settings) : config.settings;
  const sigset_t signals = BlockSignals();
  LetThreadsFinishFirst();
  SetPrivateFileModes();
  StartLog(settings);
  const absl::Status can_listen = CheckListenAddresses(settings, nullptr);
  if (can_listen.ok() && config_file.empty()) GreetOnTerminal(settings);
  LogWarnings(config, config_file);
  LogMemoryBudgets(settings);
  RaiseOpenFilesLimit();
  // An address may appear, or a port become free, so the supervisor must try again.
  if (!can_listen.ok()) return Refuse(kFatal, unreported = WithOverrideHint(can_listen, settings));
  std::atomic<int> exit_code{0};
  const auto end_with = [&exit_code](int code) {
    return [&exit_code, code] {
      sigset_t pending;
      sigpending(&pending);
      if (sigismember(&pending, SIGTERM) == 1) return;  // An order to stop comes first.
      exit_code.store(code);
      kill(getpid(), SIGTERM);
    };
  };
  const bool keeps_rights = settings.user.empty() || geteuid() != 0;
  std::atomic<bool> started{false};
  Node node(settings, ProcessClock(), levels,
            {config_file, end_with(kRestartExitCode), console_files,
             end_with(keeps_rights ? kReexecute : kRestartExitCode), config_text,
             [&started] { return started.load(); }});
  // Low ports need root, the data directory must belong to whom we become.
  if (unreported = node.Bind(); !unreported.ok())
    return Refuse(IsBindFailure(unreported) ? kFatal : kBadConfiguration, unreported);
  if (unreported = TakeDataDirectory(settings); !unreported.ok())
    return Refuse(WaitsForRepair() && absl::IsUnavailable(unreported) ? kFatal : kBadConfiguration,
                  unreported);
  const auto give_up = [&signals] { return StopWasAsked(signals); };
  if (absl::Status status = node.Start(give_up); !status.ok()) {
    if (status.code() == absl::StatusCode::kCancelled) return exit_code.load();
    if (!IsReportedLoss(status, settings)) unreported = status;
    const bool fatal =
        IsBindFailure(status) || absl::IsDataLoss(status) || absl::IsInternal(status);
    return Refuse(fatal ? kFatal : kBadConfiguration, status);
  }
  started = true;
  (void)NotifySystemd("READY=1");  // Nobody may be listening.
  ServeSignals(signals, [&] { Reload(node, settings, config_text, config_file); });
  const int code = exit_code.load();
  if (code != kReexecute) (void)NotifySystemd("STOPPING=1");
  Log(LogLevel::kInfo, "stopping");
  node.Stop();
  Log(LogLevel::kInfo, "stopped");
  return code;
}

}  // namespace

void ReportFailedStart(const NodeSettings& settings, LevelRange levels, std::string_view reason) {
  if (!settings.cluster || (!DropPrivileges(settings.user).ok() && geteuid() == 0)) return;
  signal(SIGPIPE, SIG_IGN);
  // The reason stays the last line of the log.
  SetLogLevel(LogLevel::kError);
  gpr_set_log_function([](gpr_log_func_args*) {});
  const FeatureLevel level(levels, [](const absl::Status&) {});
  const SystemClock clock;
  PeerRoom room(settings, level, clock, kQueueGroupsDefault);
  // The peer port is taken if the node is already running, and nothing is sent then.
  if (!room.Start(absl::UnavailableError("this node cannot start")).ok()) return;
  const peer_call::Absence absence =
      AbsenceOf({Problem::kStartFails, "", format("it cannot start: {}", reason)});
  const absl::Duration until = clock.SinceBoot() + kFailureReportTimeout;
  while (!room.SendAbsence(absence) && clock.SinceBoot() < until)
    std::this_thread::sleep_for(kFailureReportPoll);
}

int RunDaemon(const ConfigResult<NodeSettings>& config, const std::string& config_text,
              const std::string& config_file, LevelRange levels,
              std::span<const ConsoleFile> console_files) {
  absl::Status unreported;
  const int code = RunNode(config, config_text, config_file, levels, console_files, unreported);
  // The node has released its peer port by now.
  if (!unreported.ok()) ReportFailedStart(config.settings, levels, Message(unreported));
  if (code == kReexecute) return Refuse(kRestartExitCode, RestartProcess());
  FinishLog(code == kRestartExitCode
                ? "holdfastd: exiting for a restart; start it again unless a supervisor does\n"
                : "");
  return code;
}

}  // namespace holdfast::node
