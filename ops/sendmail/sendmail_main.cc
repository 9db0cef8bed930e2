// /usr/sbin/sendmail, mailq and newaliases. It runs without privileges as the calling user, builds
// a message from its input and passes it to the spooler (spooler.h).
#include <fcntl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <syslog.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "ops/sendmail/mailq_format.h"
#include "ops/sendmail/message_builder.h"
#include "ops/sendmail/options.h"
#include "ops/sendmail/smtp_dialogue.h"
#include "ops/sendmail/spool_protocol.h"

namespace holdfast::sendmail {
namespace {

constexpr const char* kSpoolerSocket = "/run/holdfast-sendmail/socket";
constexpr const char* kNodeSocket = "/var/lib/holdfast/admin.sock";
constexpr size_t kTextBytesMax = 256 * 1024 * 1024;
constexpr size_t kAnswerBytesMax = 16 * 1024 * 1024;
// Longer than the spooler waits for a node.
constexpr int kPatienceSeconds = 120;
// The spooler may be restarting after an upgrade.
constexpr int kTries = 3;
constexpr size_t kBlockBytes = 64 * 1024;

// Also logs to syslog, because cron and others ignore the exit code and standard error.
int Fail(int code, const std::string& why) {
  std::fprintf(stderr, "sendmail: %s\n", why.c_str());
  syslog(LOG_ERR, "uid=%u exit=%d %s", getuid(), code, why.c_str());
  return code;
}

std::string SpoolerSocketPath() {
  const char* const other = std::getenv("HOLDFAST_SENDMAIL_SOCKET");
  return other != nullptr ? other : kSpoolerSocket;
}

std::optional<std::string> ReadField(SpoolConnection& connection, Tag tag, size_t bytes_max) {
  const std::optional<FieldHead> head = connection.ReadHead();
  if (!head || head->tag != tag) return std::nullopt;
  return connection.ReadValue(*head, bytes_max);
}

// Connects to the spooler and reads its facts about the caller. nullptr if it is unreachable.
std::unique_ptr<SpoolConnection> Open(CallerFacts& facts) {
  const int socket = ConnectTo(SpoolerSocketPath());
  if (socket < 0) return nullptr;
  auto connection = std::make_unique<SpoolConnection>(socket, kPatienceSeconds);
  std::optional<std::string> domain = ReadField(*connection, Tag::kDomain, kBlockBytes);
  std::optional<std::string> account = ReadField(*connection, Tag::kAccount, kBlockBytes);
  std::optional<std::string> full_name = ReadField(*connection, Tag::kFullName, kBlockBytes);
  if (!domain || !account || !full_name) return nullptr;
  facts.domain = *std::move(domain);
  facts.account = *std::move(account);
  facts.full_name = *std::move(full_name);
  return connection;
}

std::string SpoolerUnreachable() {
  return "cannot reach the spooler at " + SpoolerSocketPath() +
         "; run: systemctl start holdfast-sendmail.socket";
}

std::optional<SubmitResult> ReadAnswer(SpoolConnection& connection) {
  const std::optional<std::string> value = ReadField(connection, Tag::kDone, kAnswerBytesMax);
  if (!value) return std::nullopt;
  SubmitResult answer;
  char* end = nullptr;
  answer.code = static_cast<int>(std::strtol(value->c_str(), &end, 10));
  answer.text = *end == ' ' ? end + 1 : end;
  return answer;
}

bool ReadText(bool dot_ends, std::string& text) {
  std::vector<char> block(kBlockBytes);
  while (text.size() <= kTextBytesMax) {
    const ssize_t got = read(STDIN_FILENO, block.data(), block.size());
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return true;
    const size_t scanned = text.size();
    text.append(block.data(), static_cast<size_t>(got));
    const size_t end = dot_ends ? FindLoneDot(text, scanned) : std::string::npos;
    if (end == std::string::npos) continue;
    text.resize(end);
    return true;
  }
  return false;
}

std::string KeyFromKernel() {
  std::array<unsigned char, 8> bytes{};
  if (getrandom(bytes.data(), bytes.size(), 0) != static_cast<ssize_t>(bytes.size())) std::abort();
  std::string key;
  for (const unsigned char byte : bytes) {
    std::array<char, 3> digits{};
    std::snprintf(digits.data(), digits.size(), "%02x", byte);
    key += digits.data();
  }
  return key;
}

// In the caller's time zone.
std::string DateOf(time_t now) {
  tm local{};
  localtime_r(&now, &local);
  std::array<char, 64> date{};
  // No locale is set, so the names are English.
  std::strftime(date.data(), date.size(), "%a, %d %b %Y %H:%M:%S %z", &local);
  return date.data();
}

bool Offer(SpoolConnection& connection, const Options& options, const BuiltMessage& message,
           const std::string& key, time_t now) {
  bool sent = connection.Send(Tag::kKey, key) &&
              connection.Send(Tag::kMoment, std::to_string(now)) &&
              connection.Send(Tag::kSender, message.sender);
  const auto send_recipients = [&](Tag tag, const std::vector<std::string>& recipients) {
    for (const std::string& recipient : recipients) {
      sent = sent && connection.Send(tag, recipient);
      const auto parameters = message.recipient_parameters.find(recipient);
      if (parameters == message.recipient_parameters.end()) continue;
      sent = sent && connection.Send(Tag::kRecipientParameters, parameters->second);
    }
  };
  send_recipients(Tag::kRecipient, message.recipients);
  send_recipients(Tag::kInvalidRecipient, message.invalid_recipients);
  if (!options.mail_parameters.empty()) {
    sent = sent && connection.Send(Tag::kMailParameters, options.mail_parameters);
  }
  if (!options.verp_delimiters.empty())
    sent = sent && connection.Send(Tag::kVerp, options.verp_delimiters);
  if (options.mail_back) sent = sent && connection.Send(Tag::kMailBack, "");
  return sent && connection.Send(Tag::kText, message.content);
}

SubmitResult SubmitMessage(const Options& options, std::string_view text) {
  const time_t now = std::time(nullptr);
  const std::string key = KeyFromKernel();
  CallerFacts facts;
  facts.date = DateOf(now);
  facts.unique = std::to_string(now) + "." + key;
  BuiltMessage message;
  for (int tries = 0; tries < kTries; ++tries) {
    if (tries > 0) sleep(1);
    const std::unique_ptr<SpoolConnection> connection = Open(facts);
    if (connection == nullptr) continue;
    // Build it once, so that a retry submits identical content.
    if (message.content.empty()) message = BuildMessage(options, facts, text);
    if (!message.problem.empty()) return {EX_DATAERR, message.problem};
    // The spooler may refuse a message before it has read all of it.
    (void)Offer(*connection, options, message, key, now);
    const std::optional<SubmitResult> answer = ReadAnswer(*connection);
    if (answer) return *answer;
  }
  return {EX_TEMPFAIL, SpoolerUnreachable()};
}

int SendMessage(const Options& options) {
  std::string text;
  if (!ReadText(options.dot_ends, text)) return Fail(EX_DATAERR, "the message is too large");
  const SubmitResult result = SubmitMessage(options, text);
  return result.code == EX_OK ? EX_OK : Fail(result.code, result.text);
}

bool WriteReplies(std::string_view replies) {
  return std::fwrite(replies.data(), 1, replies.size(), stdout) == replies.size() &&
         std::fflush(stdout) == 0;
}

int SpeakSmtp() {
  std::signal(SIGPIPE, SIG_IGN);
  CallerFacts facts;
  if (Open(facts) == nullptr) {
    WriteReplies("421 4.3.2 The local mail spooler is unavailable\r\n");
    return Fail(EX_TEMPFAIL, SpoolerUnreachable());
  }
  SmtpDialogue dialogue(facts.domain, kTextBytesMax, SubmitMessage);
  std::vector<char> block(kBlockBytes);
  for (bool heard = WriteReplies(dialogue.Greeting()); heard && !dialogue.ended();) {
    const ssize_t got = read(STDIN_FILENO, block.data(), block.size());
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) break;
    heard = WriteReplies(dialogue.Feed({block.data(), static_cast<size_t>(got)}));
  }
  return EX_OK;
}

// Prints the relay's queue as `holdfast` lists it, and returns that command's exit code.
int ListRelay(const std::string& socket, MailqListing& listing) {
  std::array<int, 2> ends{};
  const pid_t child = pipe2(ends.data(), O_CLOEXEC) == 0 ? fork() : -1;
  if (child < 0) return Fail(EX_OSERR, std::string("cannot run holdfast: ") + std::strerror(errno));
  if (child == 0) {
    dup2(ends[1], STDOUT_FILENO);
    execlp("holdfast", "holdfast", "--socket", socket.c_str(), "queue", "list", "--format",
           "postfix", nullptr);
    _exit(Fail(EX_UNAVAILABLE, std::string("cannot run holdfast: ") + std::strerror(errno)));
  }
  close(ends[1]);
  std::vector<char> block(kBlockBytes);
  std::string unprinted;
  while (true) {
    const ssize_t got = read(ends[0], block.data(), block.size());
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) break;
    unprinted.append(block.data(), static_cast<size_t>(got));
    const size_t whole = unprinted.rfind('\n') + 1;  // 0 if there is no whole line.
    std::fputs(listing.Add(std::string_view(unprinted).substr(0, whole)).c_str(), stdout);
    unprinted.erase(0, whole);
  }
  close(ends[0]);
  int status = 0;
  return waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status)
                                                                  : EX_SOFTWARE;
}

// The last line is either the total of the whole queue, or the reason why there is none.
int ListWaiting() {
  std::signal(SIGCHLD, SIG_DFL);  // If the caller ignores it, waitpid() fails.
  CallerFacts facts;
  std::unique_ptr<SpoolConnection> connection = Open(facts);
  const bool asked = connection != nullptr && connection->Send(Tag::kList, "");
  const std::optional<SubmitResult> answer = asked ? ReadAnswer(*connection) : std::nullopt;
  if (!answer) return Fail(EX_TEMPFAIL, SpoolerUnreachable());
  connection.reset();
  const auto spool = static_cast<Listed>(answer->code);
  // The spool comes first, so that a message which moves to the relay meanwhile is not missed.
  MailqListing listing;
  std::fputs(listing.Add(answer->text).c_str(), stdout);
  std::fflush(stdout);

  const char* const other = std::getenv("HOLDFAST_SOCKET");
  const std::string socket = other != nullptr ? other : kNodeSocket;
  int code = EX_OK;
  std::string incomplete;
  if (access(socket.c_str(), R_OK | W_OK) == 0) {
    code = ListRelay(socket, listing);
    if (code != EX_OK || !listing.saw_total())
      incomplete = "the relay's queue could not be read in full";
  } else if (spool != Listed::kSpoolOfRemoteRelay ||
             access(socket.substr(0, socket.rfind('/')).c_str(), F_OK) == 0) {
    incomplete = "no node is running at " + socket + "; on another node, run: holdfast queue list";
  }
  if (spool == Listed::kPart) incomplete = "only root can list all mail; run: sudo mailq";
  std::fputs(incomplete.empty() ? listing.Total().c_str()
                                : ("The list is incomplete: " + incomplete + "\n").c_str(),
             stdout);
  return code;
}

int Run(const std::string& name, const std::vector<std::string>& arguments) {
  openlog("sendmail", LOG_PID, LOG_MAIL);
  const Options options = ReadOptions(name, arguments);
  if (!options.problem.empty()) return Fail(EX_USAGE, options.problem);
  for (const std::string& warning : options.warnings) {
    std::fprintf(stderr, "sendmail: warning: %s\n", warning.c_str());
  }
  switch (options.task) {
    case Task::kSend:
      return SendMessage(options);
    case Task::kSpeakSmtp:
      return SpeakSmtp();
    case Task::kListWaiting:
      return ListWaiting();
    case Task::kNothing:
      return EX_OK;
  }
  return EX_SOFTWARE;
}

}  // namespace
}  // namespace holdfast::sendmail

int main(int count, char** words) {
  return holdfast::sendmail::Run(count > 0 ? words[0] : "sendmail",
                                 {words + (count > 0 ? 1 : 0), words + count});
}
