#include "ops/sendmail/outbox.h"

#include <fcntl.h>
#include <google/protobuf/text_format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <utility>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/text.h"

namespace holdfast::sendmail {
namespace {

constexpr std::string_view kText = ".text";
constexpr std::string_view kMail = ".mail";
constexpr std::string_view kFresh = ".new";
constexpr std::string_view kDamaged = "damaged";
constexpr size_t kFileBlockBytes = 64 * 1024;

absl::Status Failed(std::string_view what, const std::string& path) {
  return MakeStatus(absl::StatusCode::kInternal, "{} {}: {}", what, path, std::strerror(errno));
}

absl::Status DiskFull() { return absl::ResourceExhaustedError("this machine's disk is full"); }

absl::Status WriteAll(int descriptor, std::string_view bytes, const std::string& path) {
  while (!bytes.empty()) {
    const ssize_t wrote = write(descriptor, bytes.data(), bytes.size());
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote <= 0) return Failed("cannot write", path);
    bytes.remove_prefix(static_cast<size_t>(wrote));
  }
  return absl::OkStatus();
}

// The first line is a comment in protobuf's text format, with the checksum of the others.
std::string SumLine(std::string_view text) { return format("# {:08x}\n", Crc32c(text)); }

absl::StatusOr<uint32_t> SumOfFile(int descriptor, uint64_t bytes) {
  std::vector<char> block(kFileBlockBytes);
  uint32_t sum = 0;
  uint64_t at = 0;
  while (true) {
    const ssize_t got = pread(descriptor, block.data(), block.size(), static_cast<off_t>(at));
    if (got < 0) return absl::DataLossError(std::strerror(errno));
    if (got == 0) break;
    sum = Crc32c({block.data(), static_cast<size_t>(got)}, sum);
    at += static_cast<uint64_t>(got);
  }
  if (at != bytes) return absl::DataLossError("its text has the wrong length");
  return sum;
}

}  // namespace

// --- Draft ---

Draft::Draft(Outbox& outbox, std::string key, uint32_t uid, uint64_t reserved, int descriptor,
             bool in_memory)
    : outbox_(outbox),
      key_(std::move(key)),
      uid_(uid),
      reserved_(reserved),
      descriptor_(descriptor),
      in_memory_(in_memory) {}

Draft::~Draft() {
  close(descriptor_);
  if (kept_) return;
  if (!in_memory_) unlink(outbox_.PathOf(key_, kFresh).c_str());
  outbox_.Release(uid_, reserved_);
}

absl::Status Draft::Write(std::string_view bytes) {
  if (bytes.size() > reserved_ - bytes_) return absl::InternalError("more text than announced");
  HOLDFAST_RETURN_IF_ERROR(WriteAll(descriptor_, bytes, outbox_.PathOf(key_, kFresh)));
  bytes_ += bytes.size();
  crc32c_ = Crc32c(bytes, crc32c_);
  eight_bit_ =
      eight_bit_ || std::any_of(bytes.begin(), bytes.end(), [](char c) { return (c & 0x80) != 0; });
  return absl::OkStatus();
}

// --- Outbox ---

Outbox::Outbox(std::string folder, OutboxLimits limits)
    : folder_(std::move(folder)), limits_(limits) {}

std::string Outbox::PathOf(std::string_view key, std::string_view kind) const {
  return format("{}/{}{}", folder_, key, kind);
}

absl::StatusOr<std::unique_ptr<Outbox>> Outbox::Open(std::string folder, OutboxLimits limits) {
  std::error_code error;
  std::filesystem::create_directories(folder + "/" + std::string(kDamaged), error);
  if (error) return MakeStatus(absl::StatusCode::kInternal, "{}: {}", folder, error.message());
  std::unique_ptr<Outbox> outbox(new Outbox(std::move(folder), limits));
  HOLDFAST_RETURN_IF_ERROR(outbox->Load());
  return outbox;
}

absl::Status Outbox::Load() {
  std::error_code error;
  std::vector<std::string> keys;
  std::vector<std::filesystem::path> others;
  for (const auto& entry : std::filesystem::directory_iterator(folder_, error)) {
    if (entry.path().extension() == kMail) {
      keys.push_back(entry.path().stem());
    } else if (entry.path().filename() != kDamaged) {
      others.push_back(entry.path());
    }
  }
  if (error) return MakeStatus(absl::StatusCode::kInternal, "{}: {}", folder_, error.message());
  for (const std::string& key : keys) {
    const absl::StatusOr<WaitingMail> mail = ReadFile(key);
    if (!mail.ok()) {
      (void)PutAside(key, Message(mail.status()));  // PutAside() logs the reason.
      continue;
    }
    MutexLock lock(mutex_);
    waiting_[key] = {mail->uid(), mail->text_bytes(), mail->handed_in()};
    Use& use = used_[mail->uid()];
    ++use.messages;
    use.bytes += mail->text_bytes();
  }
  for (const std::filesystem::path& path : others) {
    MutexLock lock(mutex_);
    if (path.extension() == kText && waiting_.contains(path.stem())) continue;
    std::filesystem::remove(path, error);
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Outbox::HasRoom(uint64_t bytes) const {
  struct statvfs disk{};
  if (statvfs(folder_.c_str(), &disk) != 0) return Failed("cannot stat", folder_);
  const uint64_t free = uint64_t{disk.f_bavail} * disk.f_frsize;
  return free >= limits_.free_bytes_min && free - limits_.free_bytes_min >= bytes;
}

absl::StatusOr<std::unique_ptr<Draft>> Outbox::Begin(const std::string& key, uint32_t uid,
                                                     uint64_t bytes) {
  HOLDFAST_ASSIGN_OR_RETURN(const bool has_room, HasRoom(bytes));
  if (!has_room && bytes > limits_.memory_bytes_max) return DiskFull();
  {
    MutexLock lock(mutex_);
    Use& use = used_[uid];
    if (use.messages >= limits_.messages_max || use.bytes + bytes > limits_.bytes_max) {
      return MakeStatus(
          absl::StatusCode::kResourceExhausted,
          "spool limit reached: you have {} messages ({} bytes) waiting on this machine",
          use.messages, use.bytes);
    }
    ++use.messages;
    use.bytes += bytes;
  }
  const std::string path = PathOf(key, kFresh);
  const int made = has_room ? open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600)
                            : memfd_create("mail", MFD_CLOEXEC);
  if (made < 0) {
    const absl::Status failed = Failed("cannot create", path);
    Release(uid, bytes);
    return failed;
  }
  return std::unique_ptr<Draft>(new Draft(*this, key, uid, bytes, made, !has_room));
}

absl::Status Outbox::Keep(Draft& draft, WaitingMail mail) {
  if (draft.in_memory_) return DiskFull();
  const std::string fresh = PathOf(draft.key_, kFresh);
  mail.set_uid(draft.uid_);
  mail.set_text_bytes(draft.bytes_);
  mail.set_text_crc32c(draft.crc32c_);
  if (fdatasync(draft.descriptor_) != 0) return Failed("cannot sync", fresh);
  if (rename(fresh.c_str(), PathOf(draft.key_, kText).c_str()) != 0) {
    return Failed("cannot rename", fresh);
  }
  HOLDFAST_RETURN_IF_ERROR(WriteMail(draft.key_, mail));
  draft.kept_ = true;
  Forget(draft.key_);  // A resubmission after a lost reply.
  MutexLock lock(mutex_);
  waiting_[draft.key_] = {draft.uid_, draft.reserved_, mail.handed_in()};
  return absl::OkStatus();
}

absl::Status Outbox::WriteMail(const std::string& key, const WaitingMail& mail) {
  std::string text;
  google::protobuf::TextFormat::PrintToString(mail, &text);
  const std::string path = PathOf(key, format("{}{}", kMail, kFresh));
  const int made = open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (made < 0) return Failed("cannot create", path);
  absl::Status status = WriteAll(made, SumLine(text) + text, path);
  if (status.ok() && fdatasync(made) != 0) status = Failed("cannot sync", path);
  close(made);
  HOLDFAST_RETURN_IF_ERROR(status);
  if (rename(path.c_str(), PathOf(key, kMail).c_str()) != 0) return Failed("cannot rename", path);
  return SyncFolder();
}

absl::Status Outbox::SyncFolder() const {
  const int folder = open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0) return Failed("cannot open", folder_);
  const absl::Status status =
      fsync(folder) == 0 ? absl::OkStatus() : Failed("cannot sync", folder_);
  close(folder);
  return status;
}

std::vector<std::string> Outbox::Keys() const {
  std::vector<std::pair<int64_t, std::string>> sorted;
  {
    MutexLock lock(mutex_);
    for (const auto& [key, waiting] : waiting_) sorted.emplace_back(waiting.handed_in, key);
  }
  std::sort(sorted.begin(), sorted.end());
  std::vector<std::string> keys;
  keys.reserve(sorted.size());
  for (auto& [handed_in, key] : sorted) keys.push_back(std::move(key));
  return keys;
}

bool Outbox::empty() const {
  MutexLock lock(mutex_);
  return waiting_.empty();
}

absl::StatusOr<WaitingMail> Outbox::ReadFile(const std::string& key) const {
  std::ifstream file(PathOf(key, kMail), std::ios::binary);
  std::ostringstream read;
  read << file.rdbuf();
  const std::string all = read.str();
  const size_t line = all.find('\n') + 1;
  const std::string text = all.substr(line);
  WaitingMail mail;
  if (line == 0 || all.substr(0, line) != SumLine(text) ||
      !google::protobuf::TextFormat::ParseFromString(text, &mail) || mail.recipients().empty()) {
    return absl::DataLossError("its envelope is corrupt");
  }
  return mail;
}

absl::StatusOr<WaitingMail> Outbox::Read(const std::string& key) {
  {
    MutexLock lock(mutex_);
    if (!waiting_.contains(key)) return absl::NotFoundError("it is no longer spooled");
  }
  absl::StatusOr<WaitingMail> mail = ReadFile(key);
  if (!mail.ok()) return PutAside(key, Message(mail.status()));
  return mail;
}

absl::StatusOr<int> Outbox::OpenText(const std::string& key, const WaitingMail& mail) {
  const std::string path = PathOf(key, kText);
  const int text = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (text < 0) return PutAside(key, std::strerror(errno));
  const absl::StatusOr<uint32_t> sum = SumOfFile(text, mail.text_bytes());
  if (sum.ok() && *sum == mail.text_crc32c()) return text;
  close(text);
  return PutAside(key, sum.ok() ? "its text is corrupt" : Message(sum.status()));
}

absl::Status Outbox::Change(const std::string& key, const WaitingMail& mail) {
  return WriteMail(key, mail);
}

absl::Status Outbox::Remove(const std::string& key) {
  const std::string path = PathOf(key, kMail);
  if (unlink(path.c_str()) != 0) return Failed("cannot remove", path);
  unlink(PathOf(key, kText).c_str());
  Forget(key);
  return SyncFolder();
}

absl::Status Outbox::PutAside(const std::string& key, std::string_view why) {
  for (const std::string_view kind : {kMail, kText}) {
    const std::string aside = format("{}/{}/{}{}", folder_, kDamaged, key, kind);
    rename(PathOf(key, kind).c_str(), aside.c_str());
  }
  Forget(key);
  Log(LogLevel::kError, "damaged", {{"key", key}, {"reason", why}, {"folder", folder_}});
  return absl::DataLossError(ToAbsl(why));
}

void Outbox::Forget(const std::string& key) {
  Waiting gone;
  {
    MutexLock lock(mutex_);
    const auto found = waiting_.find(key);
    if (found == waiting_.end()) return;
    gone = found->second;
    waiting_.erase(found);
  }
  Release(gone.uid, gone.bytes);
}

void Outbox::Release(uint32_t uid, uint64_t bytes) {
  MutexLock lock(mutex_);
  const auto found = used_.find(uid);
  if (found == used_.end()) return;
  found->second.bytes -= std::min(bytes, found->second.bytes);
  if (--found->second.messages == 0) used_.erase(found);
}

}  // namespace holdfast::sendmail
