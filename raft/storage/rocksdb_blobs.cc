#include "raft/storage/rocksdb_blobs.h"

#include <rocksdb/env.h>
#include <rocksdb/utilities/debug.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "raft/storage/byte_codec.h"
#include "raft/storage/rocksdb_status.h"
#include "raft/storage/store_keys.h"
#include "raft/storage/store_records.h"

namespace holdfast::raft {
namespace {

// Value types of RocksDB's file format (db/dbformat.h).
constexpr int kDeletionValueType = 0x00;
constexpr int kBlobIndexValueType = 0x11;
// Few, because the listing copies bodies that are in a memtable.
constexpr size_t kVersionsPerPage = 8;

ListedBody ListedBodyOf(const rocksdb::KeyVersion& version) {
  ListedBody body{version.user_key, version.type == kDeletionValueType};
  if (version.type != kBlobIndexValueType) return body;
  ByteReader in(version.value);  // A type byte and three varints (db/blob/blob_index.h).
  in.Take(1);
  body.file = in.Varint();
  body.offset = in.Varint();
  body.bytes = in.Varint();
  return body;
}

absl::StatusOr<std::optional<ListedBody>> LocateBody(const Engine& engine, const std::string& key) {
  return BodyLister(engine, key, key + '\0').Next();
}

std::string BlobPathOf(const Engine& engine, const ListedBody& body) {
  return format("{}/{:06}.blob", engine.directory, body.file);
}

absl::StatusOr<Body> GetBody(const Engine& engine, const std::string& disk_key) {
  rocksdb::PinnableSlice value;
  const rocksdb::Status status =
      engine.Uncounted()->Get(rocksdb::ReadOptions(), engine.body, disk_key, &value);
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(status, "reading a body"));
  HOLDFAST_ASSIGN_OR_RETURN(const std::string_view bytes, DecodeBody(disk_key, FromSlice(value)));
  return std::make_shared<const std::string>(bytes);
}

// Shorter than the record if the file is truncated.
absl::StatusOr<std::string> ReadUnverified(const Engine& engine, const ListedBody& body) {
  const std::string path = BlobPathOf(engine, body);
  std::unique_ptr<rocksdb::RandomAccessFile> file;
  std::string buffer(body.bytes, '\0');
  rocksdb::Slice read;
  rocksdb::Status status = engine.env->NewRandomAccessFile(path, &file, rocksdb::EnvOptions());
  if (status.ok()) status = file->Read(body.offset, body.bytes, &read, buffer.data());
  if (status.IsPathNotFound() || status.ToString().ends_with("Input/output error")) {
    return absl::DataLossError(status.ToString());  // It names the file.
  }
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(status, path));
  return read.ToString();
}

// Does nothing if the body was deleted or repaired since it was listed.
absl::Status RewriteListed(Engine& engine, const ListedBody& body, const std::string& record) {
  rocksdb::WriteBatch batch;
  const rocksdb::Status put = batch.Put(engine.body, body.disk_key, record);
  HOLDFAST_CHECK(put.ok()) << put.ToString();
  bool unchanged = false;
  HOLDFAST_RETURN_IF_ERROR(engine.WriteIf(batch, "rewriting a body", [&] {
    unchanged = LocateBody(engine, body.disk_key).value_or(std::nullopt) == body;
    return unchanged;
  }));
  if (unchanged && DecodeBody(body.disk_key, record).ok()) {
    ++engine.bodies_rewritten;
    Log(LogLevel::kWarn, "store_file_repaired", {{"file", BlobPathOf(engine, body)}});
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<ListedBody>> BodyLister::Next() {
  if (page_.empty() && from_ < before_) {
    std::vector<rocksdb::KeyVersion> versions;
    rocksdb::Status status = rocksdb::GetAllKeyVersions(engine_.db, engine_.body, from_, before_,
                                                        kVersionsPerPage, &versions);
    for (const rocksdb::KeyVersion& version : versions) {
      if (version.user_key < from_ || version.user_key >= before_) continue;
      page_.push_back(ListedBodyOf(version));
      from_ = version.user_key + '\0';  // Skips its older versions, which follow.
    }
    if (status.ok() && page_.empty()) {
      // GetAllKeyVersions() treats an unreadable table as the end. An iterator reports it.
      const rocksdb::Slice bound(before_);
      rocksdb::ReadOptions options;
      options.iterate_upper_bound = &bound;
      const std::unique_ptr<rocksdb::Iterator> rest(engine_.db->NewIterator(options, engine_.body));
      rest->Seek(from_);
      status = rest->status();
    }
    // A damaged table hides many intact bodies, whose messages must not be held as lost.
    if (!status.ok() && status.ToString().contains(".sst")) {
      return engine_.CheckRead(status, "listing bodies");
    }
    HOLDFAST_RETURN_IF_ERROR(FromRocksDb(status, "listing bodies"));
  }
  if (page_.empty()) return std::nullopt;
  ListedBody body = std::move(page_.front());
  page_.pop_front();
  return body;
}

absl::StatusOr<Body> ReadStoredBody(Engine& engine, const std::string& disk_key) {
  absl::StatusOr<Body> read = GetBody(engine, disk_key);
  if (read.ok() || absl::IsNotFound(read.status())) return read;
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<ListedBody> body, LocateBody(engine, disk_key));
  if (!body || body->file == 0) return GetBody(engine, disk_key);  // It may have been replaced.
  const absl::StatusOr<std::string> record = ReadUnverified(engine, *body);
  if (!record.ok()) {
    const bool was_moved = LocateBody(engine, disk_key).value_or(body) != body;
    return was_moved ? GetBody(engine, disk_key) : record.status();
  }
  const absl::StatusOr<std::string_view> bytes = DecodeBody(disk_key, *record);
  if (!bytes.ok()) return Annotate(bytes.status(), BlobPathOf(engine, *body));
  HOLDFAST_RETURN_IF_ERROR(RewriteListed(engine, *body, *record));
  return std::make_shared<const std::string>(*bytes);
}

absl::Status EvacuateUnreadableBodies(Engine& engine, uint64_t last_file,
                                      const std::atomic<bool>& stopped) {
  const std::string prefix(1, kKeyFormat);
  BodyLister bodies(engine, prefix, PrefixEnd(prefix));
  absl::Status result;
  while (!stopped.load()) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::optional<ListedBody> body, bodies.Next());
    if (!body) break;
    if (body->file == 0 || body->file > last_file) continue;
    const absl::Status read = engine.Get(engine.body, body->disk_key).status();
    if (read.ok()) continue;
    Log(LogLevel::kWarn, "store_file_damaged",
        {{"reason", holdfast::Message(Annotate(read, BlobPathOf(engine, *body)))}});
    const absl::StatusOr<std::string> record = ReadUnverified(engine, *body);
    // A body that stays in its file is met again at each move, but counts once.
    if (record.ok() || body->file > engine.unreadable_file) ++engine.damage_found;
    if (!record.ok())
      engine.unreadable_file = std::max<uint64_t>(engine.unreadable_file, body->file);
    result.Update(record.ok() ? RewriteListed(engine, *body, *record) : record.status());
  }
  return result;
}

}  // namespace holdfast::raft
