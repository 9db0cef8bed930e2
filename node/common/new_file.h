// node/common/new_file.h
// Writes files that must not be half there, nor replace another by mistake: the bytes go to a
// temporary file beside it, created exclusively, are synced, and then take the name at once.
// Threads: functions from any.
// Errors:  kAlreadyExists: there is such a file, and it was left alone. kUnavailable: the system
//          refused; the message has the path and the reason.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast {

// A temporary file has the final name, this, and six characters. Only a crash leaves one behind.
inline constexpr char kTemporaryInfix[] = ".new-";

struct NewFileOptions {
  // 0600 whatever the umask, from its first byte on; else 0644.
  bool secret = false;
  bool replace = false;
  // A secret that root writes is for the node's user, too: the group of the file's directory may
  // read it, unless that is root's own.
  bool for_node = false;
  // Whoever had a right to the file that is replaced has it still.
  bool keep_rights = false;
  // With `for_node`: the directory whose group counts, if not the file's own.
  std::string node_directory = {};
};

absl::Status WriteNewFile(const std::string& path, std::string_view bytes,
                          const NewFileOptions& options);

// The same for content that is too large for memory: `produce` passes it to `append` in pieces. If
// it returns an error, so does this function, and no file is left.
using AppendToFile = std::function<absl::Status(std::string_view bytes)>;
absl::Status StreamNewFile(const std::string& path,
                           const std::function<absl::Status(const AppendToFile& append)>& produce,
                           const NewFileOptions& options);

// Makes the directory (0700) unless it is there. Its parent must be.
absl::Status MakeDirectory(const std::string& path);

bool FileExists(const std::string& path);

// Empty if the directory cannot be read.
std::vector<std::string> FileNamesIn(const std::string& directory);

// The content of a regular file.
absl::StatusOr<std::string> ReadRegularFile(const std::string& path);

}  // namespace holdfast
