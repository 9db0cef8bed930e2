// raft/storage/watched_files.h
// An Env whose writable files report the first failed write or sync to a latch at once, before
// RocksDB sees it. RocksDB keeps state of its own about failed files and in some builds ends the
// process by an assertion; the operator should read instead what failed, and that the disk is full.
//
// It tells HeldFiles of each change, and has a lost file restored before RocksDB opens it. It
// refuses to create, rename or delete a file once the store's path leads to another directory.
// RocksDB works by path, and would destroy a store that is mounted over its own.
// Private to raft/storage: includes rocksdb.
// Threads: thread-safe, as the Env beneath. Lifetime: outlives the database.
#pragma once

#include <rocksdb/env.h>

#include <functional>
#include <memory>
#include <string>

#include "raft/storage/held_files.h"

namespace holdfast::raft {

// `failed` is called with words for people at every failure, on any thread; it may return, and then
// RocksDB gets the failure too. `base` outlives the Env.
std::unique_ptr<rocksdb::Env> WatchFiles(rocksdb::Env* base, std::shared_ptr<HeldFiles> held,
                                         std::function<void(const std::string&)> failed);

}  // namespace holdfast::raft
