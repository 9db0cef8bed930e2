#include "ops/sendmail/spooler.h"

#include <absl/strings/str_join.h>
#include <poll.h>
#include <pwd.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <ctime>
#include <optional>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "ops/sendmail/envelope_options.h"
#include "ops/sendmail/mailq_format.h"
#include "ops/sendmail/notice.h"
#include "smtp/protocol/address.h"

namespace holdfast::sendmail {
namespace {

constexpr int kSilentSeconds = 30;
constexpr size_t kAddressBytesMax = 2048;
constexpr size_t kRecipientsMax = 10000;
constexpr size_t kKeyDigits = 16;
constexpr size_t kBlockBytes = 64 * 1024;
constexpr size_t kNoticeHeaderBytesMax = 16 * 1024;
constexpr int kTickMilliseconds = 1000;
// A resubmission carries the time of the first try, which is accepted up to this age.
constexpr int64_t kMomentSecondsMax = 3600;

int64_t Now() { return std::time(nullptr); }

int64_t SinceBoot() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec;
}

bool IsKey(std::string_view text) {
  return text.size() == kKeyDigits &&
         text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

struct Account {
  std::string name;
  std::string full_name;
};

Account AccountOf(uint32_t uid) {
  std::array<char, 16 * 1024> strings{};
  passwd entry{};
  passwd* found = nullptr;
  getpwuid_r(uid, &entry, strings.data(), strings.size(), &found);
  Account account;
  if (found == nullptr) {  // For example, a user in a container.
    account.name = format("uid{}", uid);
    return account;
  }
  account.name = found->pw_name;
  const std::string_view details = found->pw_gecos;
  for (const char c : details.substr(0, details.find(','))) {
    account.full_name += c == '&' ? account.name : std::string(1, c);  // As finger(1) does.
  }
  return account;
}

// Control characters could end an SMTP or bounce line. sendmail sends none, but other callers may.
bool HasControls(std::string_view text) {
  return std::any_of(text.begin(), text.end(), [](char c) { return (c & 0xE0) == 0 || c == 0x7f; });
}

std::vector<std::string> ReasonLines(const std::vector<FailedRecipient>& failed) {
  std::vector<std::string> lines;
  lines.reserve(failed.size());
  for (const FailedRecipient& one : failed) {
    lines.push_back(format("{}: {}", one.recipient, one.reason));
  }
  return lines;
}

// The recipients, grouped by outcome.
struct Sorted {
  std::vector<std::string> later;
  std::vector<FailedRecipient> failed;
  size_t taken = 0;
  bool unknown_recipient = false;
  std::string answer;  // The last failure, or else the first acceptance.
};

Sorted SortAnswers(const std::vector<std::string>& recipients, const HandedOver& result) {
  Sorted sorted;
  for (size_t i = 0; i < recipients.size(); ++i) {
    const RecipientAnswer& answer = result.answers[i];
    if (answer.taken == Taken::kYes) {
      ++sorted.taken;
      if (sorted.answer.empty()) sorted.answer = answer.text;
      continue;
    }
    sorted.answer = answer.text;
    if (answer.taken == Taken::kLater) {
      sorted.later.push_back(recipients[i]);
    } else {
      sorted.failed.push_back({recipients[i], answer.text});
      sorted.unknown_recipient = sorted.unknown_recipient || answer.unknown_recipient;
    }
  }
  return sorted;
}

}  // namespace

Spooler::Spooler(Outbox& outbox, SubmitTarget target, SpoolerOptions options)
    : outbox_(outbox),
      target_(std::move(target)),
      options_(std::move(options)),
      room_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

// --- callers ---

Spooler::End Spooler::Serve(int listener, int stop) {
  std::thread([this] { OfferWaiting(); }).detach();
  {
    MutexLock lock(mutex_);
    busy_at_ = SinceBoot();
  }
  std::array<pollfd, 3> ends{{{stop, POLLIN, 0}, {room_, POLLIN, 0}, {listener, POLLIN, 0}}};
  while (true) {
    ends[2].fd = HasRoom() ? listener : -1;  // poll() ignores a negative descriptor.
    const int ready = poll(ends.data(), ends.size(), kTickMilliseconds);
    if (ready > 0 && ends[0].revents != 0) return End::kStopped;
    eventfd_t times = 0;
    if (ready > 0 && ends[1].revents != 0) (void)eventfd_read(room_, &times);
    if (ready > 0 && ends[2].revents != 0) {
      const int socket = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
      if (socket >= 0) Admit(socket);
      continue;
    }
    const bool empty = outbox_.empty();
    MutexLock lock(mutex_);
    if (served_ > 0) {
      busy_at_ = SinceBoot();
      continue;
    }
    const int64_t now = SinceBoot();
    if (options_.idle_seconds > 0 && empty && now - busy_at_ >= options_.idle_seconds) {
      return End::kIdle;
    }
    if (options_.renew_seconds > 0 && away_ && now - away_since_ >= options_.renew_seconds) {
      return End::kRenew;
    }
  }
}

bool Spooler::HasRoom() {
  MutexLock lock(mutex_);
  return served_ < options_.callers_max;
}

void Spooler::Admit(int socket) {
  ucred caller{};
  socklen_t size = sizeof caller;
  if (getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &caller, &size) != 0) {
    close(socket);
    return;
  }
  MutexLock lock(mutex_);
  User& user = users_[caller.uid];
  if (user.served >= options_.callers_per_user_max) {
    if (user.waiting.size() < options_.waiting_callers_per_user_max) {
      user.waiting.push_back(socket);
    } else {
      close(socket);
    }
    return;
  }
  ++user.served;
  ++served_;
  std::thread([this, uid = caller.uid, socket] { ServeUser(uid, socket); }).detach();
}

// Serves this caller, and then the waiting callers of the same user.
void Spooler::ServeUser(uint32_t uid, int socket) {
  while (true) {
    Attend(uid, socket);
    MutexLock lock(mutex_);
    const auto user = users_.find(uid);
    if (!user->second.waiting.empty()) {
      socket = user->second.waiting.front();
      user->second.waiting.pop_front();
      continue;
    }
    if (--user->second.served == 0) users_.erase(user);
    if (served_-- == options_.callers_max) (void)eventfd_write(room_, 1);
    busy_at_ = SinceBoot();
    return;
  }
}

void Spooler::Attend(uint32_t uid, int socket) {
  SpoolConnection connection(socket, kSilentSeconds);
  const Account account = AccountOf(uid);
  if (!connection.Send(Tag::kDomain, options_.domain) ||
      !connection.Send(Tag::kAccount, account.name) ||
      !connection.Send(Tag::kFullName, account.full_name)) {
    return;
  }
  Request request;
  request.uid = uid;
  std::string last_recipient;
  while (const std::optional<FieldHead> head = connection.ReadHead()) {
    if (head->tag == Tag::kText) {
      HandIn(connection, request, head->bytes);
      return;
    }
    const std::optional<std::string> value = connection.ReadValue(*head, kAddressBytesMax);
    if (!value || HasControls(*value)) return;
    if (head->tag == Tag::kList) return Answer(connection, List(uid));
    if (!TakeField(head->tag, *value, last_recipient, request)) return;
  }
}

bool Spooler::TakeField(Tag tag, const std::string& value, std::string& last_recipient,
                        Request& request) {
  switch (tag) {
    case Tag::kKey:
      request.key = value;
      return true;
    case Tag::kMoment:
      std::from_chars(value.data(), value.data() + value.size(), request.moment);
      return true;
    case Tag::kSender:
      request.sender = value;
      return true;
    case Tag::kRecipient:
    case Tag::kInvalidRecipient: {
      auto& list = tag == Tag::kRecipient ? request.recipients : request.invalid_recipients;
      list.push_back(value);
      last_recipient = value;
      return list.size() <= kRecipientsMax;
    }
    case Tag::kRecipientParameters:
      if (!smtp::IsValidUtf8(last_recipient) || !smtp::IsValidUtf8(value)) return false;
      (*request.options.mutable_recipient_parameters())[last_recipient] = value;
      return true;
    case Tag::kMailParameters:
      request.options.set_mail_parameters(value);
      return true;
    case Tag::kVerp:
      request.options.set_verp_delimiters(value);
      return true;
    case Tag::kMailBack:
      request.mail_back = true;
      return true;
    default:
      return false;
  }
}

absl::Status Spooler::CopyText(SpoolConnection& connection, Draft& draft, uint64_t bytes) {
  std::vector<char> block(kBlockBytes);
  while (bytes > 0) {
    const size_t got = connection.ReadSome(block.data(), std::min<uint64_t>(bytes, block.size()));
    if (got == 0) return absl::AbortedError("the caller disconnected");
    HOLDFAST_RETURN_IF_ERROR(draft.Write({block.data(), got}));
    bytes -= got;
  }
  return absl::OkStatus();
}

void Spooler::Answer(SpoolConnection& connection, const Reply& reply) {
  // A caller that misses the reply resubmits the message.
  (void)connection.Send(Tag::kDone, format("{} {}", reply.code, reply.text));
}

void Spooler::HandIn(SpoolConnection& connection, const Request& request, uint64_t text_bytes) {
  if (!IsKey(request.key) || request.recipients.empty()) {
    return Answer(connection, {EX_PROTOCOL, "no message"});
  }
  const int64_t now = Now();
  const bool is_late = request.moment > now || now - request.moment > kMomentSecondsMax;
  const std::string trace =
      ReceivedFrom(request.uid, options_.domain, is_late ? now : request.moment);
  absl::StatusOr<std::unique_ptr<Draft>> draft = outbox_.Begin(
      format("{}-{}", request.uid, request.key), request.uid, text_bytes + trace.size());
  absl::Status written = draft.status();
  if (written.ok()) written = (*draft)->Write(trace);
  if (written.ok()) written = CopyText(connection, **draft, text_bytes);
  if (!written.ok()) {
    Log(LogLevel::kWarn, "not_taken", {{"uid", request.uid}, {"reason", Message(written)}});
    return Answer(connection, {EX_TEMPFAIL, std::string(Message(written))});
  }
  ReturnInvalid(request, **draft);
  if (IsAway()) {
    return Answer(connection, Keep(request, **draft, request.recipients, "no node is reachable"));
  }
  Offered offered;
  offered.sender = request.sender;
  offered.recipients = request.recipients;
  offered.options = request.options;
  offered.text = (*draft)->descriptor();
  offered.text_bytes = (*draft)->bytes();
  offered.eight_bit = (*draft)->eight_bit();
  HandOver(target_, offered, options_.first_attempt, [&](const HandedOver& result) {
    NoteNode(result.reached);
    Answer(connection, Settle(request, **draft, result));
  });
}

WaitingMail Spooler::EnvelopeOf(const Request& request) {
  WaitingMail mail;
  mail.set_uid(request.uid);
  mail.set_sender(request.sender);
  if (request.options.ByteSizeLong() > 0) *mail.mutable_options() = request.options;
  return mail;
}

void Spooler::ReturnInvalid(const Request& request, const Draft& draft) {
  if (request.invalid_recipients.empty()) return;
  std::vector<FailedRecipient> failed;
  failed.reserve(request.invalid_recipients.size());
  for (const std::string& entry : request.invalid_recipients) {
    failed.push_back({entry, "not a valid address"});
  }
  // This bounce has its own key, because recipients that the node refuses get another bounce.
  Return(draft.key() + "-invalid", EnvelopeOf(request), draft.descriptor(), std::move(failed));
}

Spooler::Reply Spooler::Settle(const Request& request, Draft& draft, const HandedOver& result) {
  Sorted sorted = SortAnswers(request.recipients, result);
  if (sorted.taken > 0) {
    Log(LogLevel::kInfo, "sent",
        {{"uid", request.uid},
         {"from", request.sender},
         {"to", absl::StrJoin(request.recipients, " ")},
         {"reply", sorted.answer}});
  }
  const bool all_refused = sorted.later.empty() && sorted.taken == 0;
  if (!sorted.failed.empty()) {
    Log(LogLevel::kWarn, "refused",
        {{"uid", request.uid},
         {"from", request.sender},
         {"reason", absl::StrJoin(ReasonLines(sorted.failed), " ")}});
    // If the exit code reports the failure, send a bounce only on request.
    if (!all_refused || request.mail_back) {
      Return(draft.key(), EnvelopeOf(request), draft.descriptor(), sorted.failed);
    }
  }
  if (all_refused) {
    return {sorted.unknown_recipient ? EX_NOUSER : EX_UNAVAILABLE,
            absl::StrJoin(ReasonLines(sorted.failed), " ")};
  }
  if (sorted.later.empty()) return {EX_OK, sorted.answer};
  return Keep(request, draft, std::move(sorted.later), sorted.answer);
}

Spooler::Reply Spooler::Keep(const Request& request, Draft& draft,
                             std::vector<std::string> recipients, const std::string& why) {
  WaitingMail mail = EnvelopeOf(request);
  mail.set_handed_in(Now());
  for (std::string& recipient : recipients) mail.add_recipients(std::move(recipient));
  mail.set_last_answer(why);
  const absl::Status kept = outbox_.Keep(draft, mail);
  if (!kept.ok()) {
    Log(LogLevel::kError, "not_kept", {{"uid", request.uid}, {"reason", Message(kept)}});
    return {EX_TEMPFAIL, std::string(Message(kept))};
  }
  Log(LogLevel::kInfo, "kept",
      {{"uid", request.uid},
       {"key", draft.key()},
       {"from", request.sender},
       {"to", absl::StrJoin(mail.recipients(), " ")},
       {"reason", why}});
  WakeOffering();
  return {EX_OK, "spooled on this machine: " + why};
}

Spooler::Reply Spooler::List(uint32_t uid) {
  Listed listed = target_.is_here ? Listed::kSpool : Listed::kSpoolOfRemoteRelay;
  if (uid != 0) listed = Listed::kPart;
  std::string text;
  for (const std::string& key : outbox_.Keys()) {
    const absl::StatusOr<WaitingMail> mail = outbox_.Read(key);
    if (!mail.ok() || (uid != 0 && mail->uid() != uid)) continue;
    MailqEntry entry{key, mail->text_bytes(), mail->handed_in(), mail->sender(), {}};
    for (const std::string& recipient : mail->recipients()) {
      entry.recipients.push_back({recipient, "spooled on this machine: " + mail->last_answer()});
    }
    text += MailqText(entry);
  }
  return {static_cast<int>(listed), text};
}

// --- spooled mail ---

bool Spooler::IsAway() {
  MutexLock lock(mutex_);
  return away_;
}

void Spooler::WakeOffering() {
  MutexLock lock(mutex_);
  changed_.NotifyAll();
}

void Spooler::NoteNode(bool reached) {
  MutexLock lock(mutex_);
  if (!away_ && !reached) {
    away_since_ = SinceBoot();
    Log(LogLevel::kWarn, "node_away", {{"node", NameOf(target_)}});
  }
  away_ = !reached;
}

void Spooler::OfferWaiting() {
  int pause = options_.retry_seconds_min;
  while (true) {
    if (OfferAll()) {
      pause = options_.retry_seconds_min;
      MutexLock lock(mutex_);
      away_ = false;
      while (outbox_.empty()) changed_.Wait(mutex_);
    }
    std::this_thread::sleep_for(std::chrono::seconds(pause));
    pause = std::min(pause * 2, options_.retry_seconds_max);
  }
}

bool Spooler::OfferAll() {
  for (const std::string& key : outbox_.Keys()) {
    if (!OfferOne(key)) break;
  }
  return outbox_.empty();
}

bool Spooler::OfferOne(const std::string& key) {
  const absl::StatusOr<WaitingMail> mail = outbox_.Read(key);
  if (!mail.ok()) return true;  // Read() has moved it aside and logged that.
  const absl::StatusOr<int> text = outbox_.OpenText(key, *mail);
  if (!text.ok()) return true;
  Offered offered;
  offered.sender = mail->sender();
  offered.recipients = {mail->recipients().begin(), mail->recipients().end()};
  offered.options = mail->options();
  offered.text = *text;
  offered.text_bytes = mail->text_bytes();
  offered.eight_bit = true;
  const HandedOver result =
      HandOver(target_, offered, options_.later,
               [&](const HandedOver& settled) { SettleWaiting(key, *mail, *text, settled); });
  close(*text);
  NoteNode(result.reached);
  return result.reached;
}

void Spooler::SettleWaiting(const std::string& key, WaitingMail mail, int text,
                            const HandedOver& result) {
  const std::vector<std::string> recipients(mail.recipients().begin(), mail.recipients().end());
  Sorted sorted = SortAnswers(recipients, result);
  if (Now() - mail.handed_in() >= options_.expiry_seconds) {
    for (const std::string& recipient : sorted.later) {
      sorted.failed.push_back({recipient, "the relay did not accept it in time: " + sorted.answer});
    }
    sorted.later.clear();
  }
  if (!sorted.failed.empty()) Return(key, mail, text, sorted.failed);
  if (sorted.taken > 0) {
    Log(LogLevel::kInfo, "sent",
        {{"uid", mail.uid()}, {"key", key}, {"from", mail.sender()}, {"reply", sorted.answer}});
  }
  absl::Status written;
  if (sorted.later.empty()) {
    written = outbox_.Remove(key);
  } else if (sorted.later.size() < recipients.size() || mail.last_answer() != sorted.answer) {
    mail.clear_recipients();
    for (std::string& recipient : sorted.later) mail.add_recipients(std::move(recipient));
    mail.set_last_answer(sorted.answer);
    written = outbox_.Change(key, mail);
  }
  if (!written.ok())
    Log(LogLevel::kError, "not_kept", {{"key", key}, {"reason", Message(written)}});
}

void Spooler::Return(const std::string& key, const WaitingMail& mail, int text,
                     std::vector<FailedRecipient> failed) {
  // Never bounce a bounce.
  const auto silent = std::stable_partition(failed.begin(), failed.end(), [&](const auto& one) {
    return !mail.sender().empty() && WantsBounce(mail.options(), one.recipient);
  });
  if (silent != failed.end()) {
    Log(LogLevel::kWarn, "given_up",
        {{"uid", mail.uid()},
         {"key", key},
         {"reason", absl::StrJoin(ReasonLines({silent, failed.end()}), " ")}});
    failed.erase(silent, failed.end());
  }
  if (failed.empty()) return;
  const std::vector<std::string> reasons = ReasonLines(failed);
  std::string header(kNoticeHeaderBytesMax, '\0');
  const ssize_t got = pread(text, header.data(), header.size(), 0);
  header.resize(got > 0 ? static_cast<size_t>(got) : 0);
  NoticeFacts facts;
  facts.domain = options_.domain;
  facts.to = mail.sender();
  // A fixed key, so that a bounce rewritten after a crash replaces the first.
  facts.key = format("{}-{}", key, mail.recipients().size());
  facts.now = Now();
  facts.reasons = reasons;
  facts.text = header;
  const std::string notice = NoticeText(facts);
  absl::StatusOr<std::unique_ptr<Draft>> draft =
      outbox_.Begin(facts.key, mail.uid(), notice.size());
  absl::Status written = draft.status();
  if (written.ok()) written = (*draft)->Write(notice);
  if (written.ok()) {
    WaitingMail returned;
    returned.set_handed_in(facts.now);
    returned.add_recipients(mail.sender());
    written = outbox_.Keep(**draft, returned);
  }
  if (written.ok()) {
    Log(LogLevel::kWarn, "returned",
        {{"uid", mail.uid()},
         {"key", key},
         {"from", mail.sender()},
         {"reason", absl::StrJoin(reasons, " ")}});
  } else {
    Log(LogLevel::kError, "notice_lost", {{"key", key}, {"reason", Message(written)}});
  }
  WakeOffering();
}

}  // namespace holdfast::sendmail
