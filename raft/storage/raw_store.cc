#include "raft/storage/raw_store.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/crc32c.h"
#include "raft/storage/byte_codec.h"
#include "raft/storage/store_keys.h"
#include "raft/storage/witness.h"

namespace holdfast::raft {
namespace {

bool ParseBodyOfAnyReplica(std::string_view disk_key, BodyKey& key) {
  ByteReader in(disk_key);
  in.Take(1);
  return ParseBodyDiskKey(disk_key, in.BigEndian(8), key);
}

// A crash during a start leaves a newer, incomplete manifest, which CURRENT does not name yet.
const RawFile* ManifestInUse(const std::string& directory,
                             const std::map<uint64_t, RawFile>& manifests) {
  std::string named;
  // If it is unreadable, it names none.
  (void)rocksdb::ReadFileToString(rocksdb::Env::Default(), directory + "/CURRENT", &named);
  for (const auto& [number, file] : manifests) {
    if (named == format("MANIFEST-{:06}\n", number)) return &file;
  }
  return manifests.empty() ? nullptr : &manifests.rbegin()->second;
}

}  // namespace

struct RawStore::Version {
  uint64_t sequence;
  uint64_t file;
  uint64_t offset;
  uint32_t bytes;
  uint32_t crc32c;  // Not of bodies. A failing disk may return other bytes at the second read.
  uint32_t key_bytes;
  RawRecord::Kind kind;
};

absl::StatusOr<std::unique_ptr<RawStore>> RawStore::Open(const std::string& directory,
                                                         const RawScope& scope) {
  std::unique_ptr<RawStore> store(new RawStore);
  store->scope_ = scope;
  HOLDFAST_RETURN_IF_ERROR(store->Lock(directory));
  constexpr std::string_view kManifest = "MANIFEST-";
  std::map<uint64_t, RawFile> manifests;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    const bool is_manifest = name.starts_with(kManifest);
    char* rest = nullptr;
    const uint64_t number = std::strtoull(&name[is_manifest ? kManifest.size() : 0], &rest, 10);
    const std::string_view suffix = rest;
    if (!is_manifest && suffix != ".sst" && suffix != ".log" && suffix != ".blob") continue;
    const RawFile file{entry->path(), entry->file_size(error)};
    if (!error && access(file.path.c_str(), R_OK) != 0) error = {errno, std::generic_category()};
    if (error) store->Report(name, absl::DataLossError(error.message()));
    if (!error) (is_manifest ? manifests : store->files_)[number] = file;
  }
  if (error) {
    return absl::FailedPreconditionError(format("cannot read {}: {}", directory, error.message()));
  }
  if (store->files_.empty()) {
    return absl::NotFoundError(format("{} has no readable files of a store", directory));
  }
  store->Scan(ManifestInUse(directory, manifests));

  const auto identity = DecodeIdentity(store->Meta(MetaKey(MetaKind::kIdentity)));
  if (absl::IsUnimplemented(identity.status())) return identity.status();
  if (!identity.ok()) store->damage_.emplace_back("the ids of the cluster and the node are lost");
  store->identity_ = identity.value_or(StoreIdentity());
  const absl::StatusOr<uint64_t> synced = ReadWitness(*rocksdb::Env::Default(), directory);
  store->Report("witness", synced.status());
  const uint64_t found = DecodeNumber(store->Meta(MetaKey(MetaKind::kDurableWrite))).value_or(0);
  if (found < synced.value_or(0)) {
    store->damage_.push_back(
        format("the last write found is number {}, but {} were synced", found, *synced));
  }
  return store;
}

RawStore::~RawStore() {
  if (lock_ >= 0) close(lock_);
}

absl::Status RawStore::Lock(const std::string& directory) {
  lock_ = open(format("{}/LOCK", directory).c_str(), O_RDONLY | O_CLOEXEC);
  struct flock shared = {};
  shared.l_type = F_RDLCK;
  if (lock_ < 0 || fcntl(lock_, F_OFD_SETLK, &shared) == 0 || errno != EAGAIN) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(format("{} is in use: the node must be stopped", directory));
}

void RawStore::Report(std::string_view path, const absl::Status& status) {
  if (status.ok()) return;
  damage_.push_back(format("{}: {}", path.substr(path.rfind('/') + 1), holdfast::Message(status)));
}

void RawStore::Scan(const RawFile* manifest_file) {
  const absl::Status missing = absl::DataLossError("the file is missing");
  absl::StatusOr<RawManifest> read = missing;
  if (manifest_file != nullptr) read = ReadRawManifest(*manifest_file);
  if (manifest_file != nullptr && !read.ok()) read = manifest_file->CauseOf(read.status());
  Report(manifest_file != nullptr ? manifest_file->path : "MANIFEST", read.status());
  const RawManifest manifest = read.value_or(RawManifest());
  for (const auto& [number, in_use] : manifest.tables) {
    if (in_use && !files_.contains(number)) Report(format("{:06}.sst", number), missing);
  }
  for (const uint64_t number : manifest.logs) {
    if (number < manifest.first_log || files_.contains(number)) continue;
    Report(format("{:06}.log", number), missing);
  }
  uint64_t next_sequence = 0;
  bool has_log = false;
  for (auto& [number, file] : files_) {
    const RawVisitor add = [this, in = number](const RawRecord& record) { Add(in, record); };
    const bool is_listed = manifest.tables.contains(number);
    if (file.path.ends_with(".blob")) continue;
    if (file.path.ends_with(".log")) {
      has_log = true;
      if (number < manifest.first_log) continue;
      Report(file.path, file.CauseOf(ScanWriteAheadLog(file, &next_sequence, add)));
    } else if (!is_listed || manifest.tables.at(number)) {
      const absl::Status status = file.CauseOf(ScanTableFile(file, add));
      // A crash during a flush or compaction leaves an incomplete table that is not listed.
      if (is_listed || !read.ok()) Report(file.path, status);
    }
  }
  if (!has_log) Report("write-ahead log", missing);
  if (scope_.only_logs || (scope_.only_group && damage_.empty())) return;
  for (auto& [number, file] : files_) {
    if (file.path.ends_with(".blob"))
      ScanBlobFile(file, [this, in = number](const RawRecord& record) { Add(in, record); });
  }
}

// The form of a key identifies its column family.
void RawStore::Add(uint64_t file, const RawRecord& record) {
  if (record.kind == RawRecord::Kind::kRangeDeletion) {
    deleted_ranges_.emplace(record.key, Sequenced{record.sequence, std::string(record.value)});
    return;
  }
  const bool is_verified = record.kind <= RawRecord::Kind::kDeletion;
  BodyKey key;
  uint64_t generation = 0;
  const bool is_body = ParseBodyOfAnyReplica(record.key, key);
  // Bodies and log headers have checksums of their own.
  const bool is_entry = !is_body && ParseLogKey(record.key, key.group, key.index);
  if (!is_body && !is_entry) {
    if (!is_verified) return;
    if (!ParseStateKey(record.key, key.group, generation)) {
      Sequenced& known = meta_[std::string(record.key)];
      if (record.sequence >= known.sequence) known = {record.sequence, std::string(record.value)};
      return;
    }
  }
  if (key.group != scope_.only_group.value_or(key.group)) return;
  std::string& packed = versions_[key.group];
  if (scope_.only_logs && !is_entry) return;
  const Version version{record.sequence,
                        record.blob_file != 0 ? record.blob_file : file,
                        record.offset,
                        static_cast<uint32_t>(record.bytes),
                        is_body ? 0 : Crc32c(record.value),
                        static_cast<uint32_t>(record.key.size()),
                        record.kind};
  packed.append(reinterpret_cast<const char*>(&version), sizeof(version)).append(record.key);
}

std::string_view RawStore::Meta(const std::string& key) const {
  const auto found = meta_.find(key);
  return found == meta_.end() ? std::string_view() : found->second.value;
}

std::vector<GroupId> RawStore::groups() const {
  std::vector<GroupId> groups;
  for (const auto& [group, packed] : versions_) groups.push_back(group);
  return groups;
}

std::map<std::string_view, RawStore::Version> RawStore::NewestVersions(GroupId group,
                                                                       RawReplica* replica) const {
  std::map<std::string_view, Version> newest;
  if (!versions_.contains(group)) return newest;
  for (ByteReader in(versions_.at(group)); !in.AtEnd();) {
    Version version;
    std::memcpy(&version, in.Take(sizeof(version)).data(), sizeof(version));
    const std::string_view key = in.Take(version.key_bytes);
    BodyKey body;
    if (version.kind != RawRecord::Kind::kDeletion && ParseBodyOfAnyReplica(key, body)) {
      replica->bodies[body].copies.push_back(
          {std::string(key), version.file, version.offset, version.bytes});
    }
    const auto deletes = [&](const auto& range) {
      return version.sequence < range.second.sequence && range.first <= key &&
             key < range.second.value;
    };
    if (version.kind == RawRecord::Kind::kBlob ||
        std::any_of(deleted_ranges_.begin(), deleted_ranges_.end(), deletes)) {
      continue;
    }
    Version& known = newest.try_emplace(key, version).first->second;
    // Compactions reset sequence numbers to 0. The later file then has the later version.
    if (version.kind != RawRecord::Kind::kUnverified && version.sequence >= known.sequence) {
      known = version;
    }
  }
  return newest;
}

RawReplica RawStore::ReadReplica(GroupId group) {
  RawReplica replica;
  std::map<uint64_t, decltype(replica.rows)> generations;
  const size_t prefix_bytes = StatePrefix(group, 0).size();
  for (const auto& [key, version] : NewestVersions(group, &replica)) {
    const bool is_deleted = version.kind == RawRecord::Kind::kDeletion;
    BodyKey parsed;
    if (ParseBodyOfAnyReplica(key, parsed)) {
      replica.bodies[parsed].state = is_deleted ? RawBody::State::kDeleted : RawBody::State::kLive;
      continue;
    }
    if (is_deleted) continue;
    const RawFile& file = files_[version.file];
    const std::string value = file.ReadValue(version.offset, version.bytes);
    uint64_t generation = 0;
    if (Crc32c(value) != version.crc32c) {
      Report(
          file.path,
          file.CauseOf(absl::DataLossError(format("two reads at byte {} differ", version.offset))));
    } else if (ParseStateKey(key, parsed.group, generation)) {
      const absl::StatusOr<std::string_view> row = DecodeStateRow(value);
      Report(file.path, row.status());
      if (row.ok()) generations[generation].emplace(key.substr(prefix_bytes), *row);
    } else {
      const absl::StatusOr<LogHeader> header = DecodeLogHeader(value);
      Report(file.path, header.status());
      if (header.ok()) replica.log.emplace(header->index, *header);
    }
  }
  const auto meta = [&](MetaKind kind) { return Meta(MetaKey(kind, group)); };
  // Other generations were replaced by a snapshot, or belong to one that was not installed.
  uint64_t generation = DecodeNumber(meta(MetaKind::kGeneration)).value_or(0);
  if (!generations.contains(generation) && !generations.empty() && !damage_.empty()) {
    generation = generations.rbegin()->first;
  }
  replica.rows = std::move(generations[generation]);
  replica.applied = DecodeLogMark(meta(MetaKind::kApplied)).value_or(LogMark()).index;
  const HardState hard_state = DecodeHardState(meta(MetaKind::kHardState)).value_or(HardState());
  replica.committed = std::max(replica.applied, hard_state.commit);
  const ConfState members = DecodeConfState(meta(MetaKind::kConfState)).value_or(ConfState());
  const bool is_only_voter =
      members.voters == std::vector{identity_.node} && members.voters_outgoing.empty();
  if (is_only_voter && !replica.log.empty()) {
    replica.committed = std::max(replica.committed, replica.log.rbegin()->first);
  }
  return replica;
}

absl::Status RawStore::ReadBody(const RawBody& body, std::string* bytes) const {
  static const size_t kFrameBytes = EncodeBodyFrame("", 0).size();
  std::string problem = "it is not in this store";
  bytes->clear();
  for (const RawBody::Copy& copy : body.copies) {
    const auto file = files_.find(copy.file);
    if (file == files_.end()) {
      if (bytes->empty()) problem = format("{:06}.blob is missing", copy.file);
      continue;
    }
    file->second.read_error = absl::OkStatus();
    *bytes = file->second.ReadValue(copy.offset, copy.bytes);
    const bool is_intact = DecodeBody(copy.disk_key, *bytes).ok();
    bytes->erase(0, kFrameBytes);
    if (is_intact) return absl::OkStatus();
    const absl::Status cause =
        file->second.CauseOf(absl::DataLossError(format("wrong checksum at byte {}", copy.offset)));
    problem = format("{} of {}", holdfast::Message(cause), file->second.path);
  }
  return absl::DataLossError(problem);
}

}  // namespace holdfast::raft
