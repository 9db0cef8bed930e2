#include "node/runtime/dispatch/dot_notes.h"

#include <absl/cleanup/cleanup.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

// Slot 0 is the header. Each other slot is a DotNote and its checksum.
constexpr size_t kDotSlotBytes = 512;
static_assert(std::is_trivially_copyable_v<DotNote>);
static_assert(sizeof(DotNote) + sizeof(uint32_t) <= kDotSlotBytes);

struct DotNotesHeader {
  int64_t written_us;  // After each write.
  char identity[128];  // Format, boot ID and inode.
  // A checksum of all notes, or 0. Releases up to 0.6.0 leave it, but their first note breaks it.
  uint64_t seal;
};

// Writing the header's timestamp can itself advance the file's change time.
constexpr absl::Duration kChangeTimeSlack = absl::Milliseconds(100);

size_t DotSlotOffset(uint32_t slot) { return kDotSlotBytes * slot; }

void LogUnusableDotNotes(const std::string& path, int error) {
  Log(LogLevel::kWarn, "dot_notes_unavailable",
      {{"reason", format("cannot use {}: {}", path, std::strerror(error))}});
}

// Truncates at a character boundary.
template <size_t kBytes>
void SetNoteText(std::string_view text, char (&field)[kBytes]) {
  size_t size = text.copy(field, kBytes - 1);
  while (size > 0 && size < text.size() && (text[size] & 0xC0) == 0x80) --size;
  std::memset(field + size, 0, kBytes - size);
}

}  // namespace

std::string ReadKernelBootId() {
  std::string id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
  return id;
}

class DotNotes::Witness final : public DotWitness {
 public:
  Witness(std::shared_ptr<DotNotes> notes, uint32_t slot, const DotNote& note)
      : notes_(std::move(notes)), slot_(slot), note_(note) {
    notes_->Write(slot_, note_);
  }
  ~Witness() override { notes_->Release(slot_); }

  void BeforeDot() override {
    if (std::exchange(dot_pending_, true)) return;
    DotNote pending = note_;
    pending.uncertain = true;
    notes_->Write(slot_, pending);
  }

  void AfterTransaction(const AttemptTask& task, const std::vector<size_t>& positions,
                        const smtp::TransactionResult& result, const AttemptHost& host,
                        absl::Time now) override {
    for (size_t i = 0; i < positions.size() && i < result.recipients.size(); ++i) {
      const smtp::RecipientOutcome& one = result.recipients[i];
      note_.uncertain |= one.outcome == smtp::OutcomeClass::kInDoubt;
      if (one.outcome != smtp::OutcomeClass::kDelivered) continue;
      AddDelivery(task.recipients[positions[i]].index, one.answer, host);
    }
    dot_pending_ = false;
    note_.dsn_passed_on |= result.dsn_passed_on;
    note_.answered_us = absl::ToUnixMicros(now);
    notes_->Write(slot_, note_);
  }

 private:
  void AddDelivery(uint32_t recipient, const smtp::Answer& answer, const AttemptHost& host) {
    if (recipient >= DotNote::kRecipientsMax) {
      note_.uncertain = true;
      return;
    }
    std::string_view text = answer.lines.empty() ? std::string_view() : answer.lines.front();
    // A reply may name the receiver's queue ID, which would be wrong for other transactions.
    if (note_.delivered.any() && text != note_.text) text = "(reply text not recorded)";
    note_.delivered.set(recipient);
    note_.code = answer.code;
    note_.enhanced = answer.enhanced;
    SetNoteText(text, note_.text);
    SetNoteText(host.remote, note_.remote);
    SetNoteText(host.tls, note_.tls);
  }

  const std::shared_ptr<DotNotes> notes_;
  const uint32_t slot_;
  DotNote note_;  // Of the transactions that have ended.
  bool dot_pending_ = false;
};

std::shared_ptr<DotNotes> DotNotes::Open(const std::string& path, const Options& options) {
  const auto fail = [&path](int error) {
    LogUnusableDotNotes(path, error);
    return nullptr;
  };
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0) return fail(errno);
  const absl::Cleanup close_file = [file] { ::close(file); };
  struct stat found = {};
  if (::fstat(file, &found) != 0) return fail(errno);
  const size_t bytes = DotSlotOffset(options.notes_max + 1);
  if (static_cast<size_t>(found.st_size) != bytes && ::ftruncate(file, 0) != 0) return fail(errno);
  // In a sparse file, a write to a mapped page would raise SIGBUS on a full disk.
  if (const int error = ::posix_fallocate(file, 0, static_cast<off_t>(bytes))) return fail(error);
  void* const memory = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) return fail(errno);
  std::shared_ptr<DotNotes> notes(new DotNotes(path, options, static_cast<char*>(memory)));
  const uint64_t seal = std::exchange(static_cast<DotNotesHeader*>(memory)->seal, 0);
  if (seal != 0 && ::fdatasync(file) != 0) return fail(errno);
  notes->Inherit(found.st_ino, absl::TimeFromTimespec(found.st_ctim),
                 seal != 0 && seal == notes->SealOfNotes());
  return notes;
}

// Each note ends with its own CRC, which would make a CRC of all the same for any content.
uint64_t DotNotes::SealOfNotes() const {
  uint32_t checksum = 0;
  for (uint32_t slot = 1; slot <= options_.notes_max; ++slot)
    checksum = Crc32c({memory_ + DotSlotOffset(slot), sizeof(DotNote)}, checksum);
  return uint64_t{1} << 32 | checksum;
}

void DotNotes::Seal() {
  MutexLock lock(mutex_);
  // The outcomes that were proposed from these may not be committed.
  for (const auto& [slot, note] : taken_) Write(slot, note);
  reinterpret_cast<DotNotesHeader*>(memory_)->seal = SealOfNotes();
  // By name, because the mapped file may have been deleted.
  const std::string bytes(memory_, DotSlotOffset(options_.notes_max + 1));
  const int file = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0) return LogUnusableDotNotes(path_, errno);
  errno = ENOSPC;  // For a short write.
  const bool is_written = std::cmp_equal(::write(file, bytes.data(), bytes.size()), bytes.size());
  Stamp();
  const int directory =
      ::open(std::filesystem::path(path_).replace_filename(".").c_str(), O_RDONLY | O_CLOEXEC);
  if (!is_written || ::fsync(file) != 0 || ::fsync(directory) != 0)
    LogUnusableDotNotes(path_, errno);
  ::close(directory);
  ::close(file);
}

DotNotes::~DotNotes() { ::munmap(memory_, DotSlotOffset(options_.notes_max + 1)); }

void DotNotes::Inherit(uint64_t inode, absl::Time changed, bool is_sealed) {
  MutexLock lock(mutex_);
  auto& header = *reinterpret_cast<DotNotesHeader*>(memory_);
  char identity[sizeof header.identity];
  SetNoteText(
      format("holdfast dot notes, format 1, inode {}, boot {}", inode, options_.kernel_boot_id),
      identity);
  // A restored copy has another inode, or was changed after the last write that it contains.
  const bool is_current = !options_.kernel_boot_id.empty() &&
                          std::memcmp(identity, header.identity, sizeof identity) == 0 &&
                          changed <= absl::FromUnixMicros(header.written_us) + kChangeTimeSlack;
  // Sealed notes describe attempts that have ended, so they are true in a copy too.
  const bool is_trusted = is_sealed || is_current;
  uint32_t discarded = 0;
  for (uint32_t slot = options_.notes_max; slot > 0; --slot) {
    char* const bytes = memory_ + DotSlotOffset(slot);
    uint32_t checksum = 0;
    std::memcpy(&checksum, bytes + sizeof(DotNote), sizeof checksum);
    const bool is_whole = checksum == Crc32c({bytes, sizeof(DotNote)});
    if (is_whole && is_trusted) {
      DotNote note;
      std::memcpy(&note, bytes, sizeof note);
      inherited_[GroupId{note.group}][slot] = note;
      continue;
    }
    if (is_whole || checksum != 0) {
      std::memset(bytes, 0, kDotSlotBytes);
      ++discarded;
    }
    free_.push_back(slot);
  }
  if (discarded > 0) {
    Log(LogLevel::kInfo, "dot_notes_discarded",
        {{"attempts", discarded},
         {"reason", is_trusted ? "wrong checksum"
                               : "the machine was reset, or the file was copied or changed"}});
  }
  std::memcpy(header.identity, identity, sizeof identity);
  Stamp();
}

void DotNotes::Stamp() {
  int64_t& written_us = reinterpret_cast<DotNotesHeader*>(memory_)->written_us;
  std::atomic_ref<int64_t>{written_us} = absl::ToUnixMicros(options_.now());
}

// Without the mutex: a slot has one writer, and a write to a mapped page can block.
void DotNotes::Write(uint32_t slot, const DotNote& note) {
  char* const bytes = memory_ + DotSlotOffset(slot);
  std::memcpy(bytes, &note, sizeof note);
  const uint32_t checksum = Crc32c({bytes, sizeof note});
  std::memcpy(bytes + sizeof note, &checksum, sizeof checksum);
  Stamp();
}

// The note stays: it is still true, and the process may be stopping with the outcome unrecorded.
void DotNotes::Release(uint32_t slot) {
  MutexLock lock(mutex_);
  free_.push_back(slot);
}

std::shared_ptr<DotWitness> DotNotes::Begin(const AttemptTask& task,
                                            const queue::AttemptKey& attempt) {
  uint32_t slot = 0;
  {
    MutexLock lock(mutex_);
    if (free_.empty()) return nullptr;
    slot = free_.back();
    free_.pop_back();
    taken_.erase(slot);
  }
  DotNote note;
  note.attempt = attempt;
  note.group = task.group.value();
  note.unit = task.unit;
  SetNoteText(task.queue_id, note.queue_id);
  return std::make_shared<Witness>(shared_from_this(), slot, note);
}

bool DotNotes::HasInherited(GroupId group) const {
  MutexLock lock(mutex_);
  return inherited_.contains(group);
}

std::vector<DotNote> DotNotes::TakeInherited(GroupId group) {
  std::vector<DotNote> notes;
  MutexLock lock(mutex_);
  for (const auto& [slot, note] : inherited_[group]) {
    notes.push_back(note);
    taken_[slot] = note;
    std::memset(memory_ + DotSlotOffset(slot), 0, kDotSlotBytes);
    free_.push_back(slot);
  }
  inherited_.erase(group);
  Stamp();
  return notes;
}

}  // namespace holdfast::node
