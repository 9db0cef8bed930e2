// The spooler's process. systemd starts it on demand, and at boot in case mail is spooled.
//
//   mail-keeper --outbox DIR [--settings FILE] [--node-file FILE] [--socket PATH] [--expiry S]
//
// Exit codes: 0; 2 for invalid arguments or files; 75 if no node was reachable for a long time, so
// that it is restarted with current settings.
#include <netdb.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>

#include "base/ascii.h"
#include "base/log.h"
#include "base/status.h"
#include "base/text.h"
#include "node/common/member_settings.h"
#include "ops/sendmail/outbox.h"
#include "ops/sendmail/spooler.h"
#include "ops/sendmail/submit_target.h"
#include "smtp/protocol/address.h"

namespace holdfast::sendmail {
namespace {

constexpr int kWrong = 2;
constexpr int kFirstPassedDescriptor = 3;  // sd_listen_fds(3)
constexpr int kWaitingCallers = 4096;
constexpr int kIdleSeconds = 60;
constexpr int kRenewSeconds = 300;

std::string ReadFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

// Debian's mail name: the first line of /etc/mailname that is not empty or a comment.
std::string MailName() {
  std::istringstream file(ReadFile("/etc/mailname"));
  std::string line;
  while (std::getline(file, line)) {
    const std::string_view name = Trimmed(line);
    if (name.empty() || name.starts_with('#')) continue;
    if (smtp::DomainKey(name)) return std::string(name);
    Log(LogLevel::kWarn, "mailname", {{"reason", "/etc/mailname has no domain"}, {"line", name}});
    break;
  }
  return "";
}

std::string HostName() {
  std::array<char, 256> name{};
  gethostname(name.data(), name.size() - 1);
  addrinfo hints{};
  hints.ai_flags = AI_CANONNAME;
  addrinfo* found = nullptr;
  std::string full = name.data();
  if (!full.contains('.') && getaddrinfo(full.c_str(), nullptr, &hints, &found) == 0) {
    if (found->ai_canonname != nullptr) full = found->ai_canonname;
    freeaddrinfo(found);
  }
  return smtp::DomainKey(full) ? full : "localhost";
}

std::string DomainOf(const SubmitTarget& target) {
  std::string domain = MailName();
  if (domain.empty()) domain = target.hostname;
  return domain.empty() ? HostName() : domain;
}

// The socket passed by systemd, or -1.
int PassedSocket() {
  const char* const pid = std::getenv("LISTEN_PID");
  const char* const count = std::getenv("LISTEN_FDS");
  if (pid == nullptr || count == nullptr || std::to_string(getpid()) != pid) return -1;
  return std::string_view(count) == "1" ? kFirstPassedDescriptor : -1;
}

absl::StatusOr<int> Listen(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path)
    return absl::InvalidArgumentError("the socket path is too long");
  path.copy(address.sun_path, path.size());
  unlink(path.c_str());
  const int made = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (made < 0 || bind(made, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      chmod(path.c_str(), 0666) != 0 || listen(made, kWaitingCallers) != 0) {
    return MakeStatus(absl::StatusCode::kInternal, "{}: {}", path, std::strerror(errno));
  }
  return made;
}

int Fail(const absl::Status& why) {
  Log(LogLevel::kError, "start_failed", {{"reason", Message(why)}});
  return kWrong;
}

int Run(std::map<std::string, std::string> arguments) {
  if (arguments["--outbox"].empty())
    return Fail(absl::InvalidArgumentError("--outbox DIR is required"));
  // With invalid settings, mail is still accepted and stays spooled until they are fixed.
  const std::string& config = arguments["--node-file"];
  const SubmitTarget target = ReadSubmitTarget(
      ReadFile(arguments["--settings"]),
      node::WithServicesCopy(ReadFile(config), ReadFile(node::ServicesCopyPath(config))));
  if (!target.mistake.empty()) Log(LogLevel::kError, "settings", {{"reason", target.mistake}});
  const absl::StatusOr<std::unique_ptr<Outbox>> outbox =
      Outbox::Open(arguments["--outbox"], OutboxLimits());
  if (!outbox.ok()) return Fail(outbox.status());
  SpoolerOptions options;
  options.domain = DomainOf(target);
  const std::string& expiry = arguments["--expiry"];
  if (!expiry.empty()) options.expiry_seconds = std::atoll(expiry.c_str());
  int listener = PassedSocket();
  if (listener >= 0) {
    options.idle_seconds = kIdleSeconds;
    options.renew_seconds = kRenewSeconds;
  } else {
    const absl::StatusOr<int> made = Listen(arguments["--socket"]);
    if (!made.ok()) return Fail(made.status());
    listener = *made;
  }
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  sigprocmask(SIG_BLOCK, &signals, nullptr);  // Before there are threads.
  const int stop = signalfd(-1, &signals, SFD_CLOEXEC);
  Log(LogLevel::kInfo, "ready", {{"node", NameOf(target)}, {"domain", options.domain}});
  Spooler spooler(**outbox, target, options);
  const Spooler::End end = spooler.Serve(listener, stop);
  // Its threads may still run, and may be killed at any moment.
  _exit(end == Spooler::End::kRenew ? EX_TEMPFAIL : EX_OK);
}

}  // namespace
}  // namespace holdfast::sendmail

int main(int count, char** words) {
  std::map<std::string, std::string> arguments;
  for (int i = 1; i + 1 < count; i += 2) arguments[words[i]] = words[i + 1];
  return holdfast::sendmail::Run(std::move(arguments));
}
