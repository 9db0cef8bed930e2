#include "node/config/memory_limit.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <limits>
#include <optional>
#include <sstream>
#include <string_view>
#include <vector>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kNoMemoryLimit = std::numeric_limits<uint64_t>::max();

// The number after the word `key`, or with an empty key the file's first word, times `unit`.
uint64_t LimitInFile(const std::string& path, std::string_view key = "", uint64_t unit = 1) {
  std::ifstream file(path);
  for (std::string word; word != key && file >> word;) continue;
  uint64_t number = 0;
  return file >> number && number > 0 ? number * unit : kNoMemoryLimit;
}

bool ListsMemory(const std::string& controllers) {
  return format(",{},", controllers).contains(",memory,");
}

// The lines are "ID:CONTROLLERS:PATH". That of v2 has no controllers.
std::optional<std::string> OwnCgroup(const std::string& root, bool v2) {
  std::ifstream file(root + "/proc/self/cgroup");
  std::string id;
  std::string controllers;
  std::string path;
  while (std::getline(file, id, ':') && std::getline(file, controllers, ':') &&
         std::getline(file, path)) {
    if (v2 ? controllers.empty() : ListsMemory(controllers)) return path;
  }
  return std::nullopt;
}

uint64_t LimitOfCgroup(const std::string& directory) {
  // Above memory.high a process is throttled. memory.stat of v1 includes hidden ancestors.
  return std::min({LimitInFile(directory + "/memory.max"), LimitInFile(directory + "/memory.high"),
                   LimitInFile(directory + "/memory.limit_in_bytes"),
                   LimitInFile(directory + "/memory.stat", "hierarchical_memory_limit")});
}

// A line of mountinfo is "ID PARENT DEVICE ROOT MOUNT_POINT ... - TYPE SOURCE OPTIONS".
uint64_t LimitOfMount(const std::string& root, const std::string& line) {
  std::istringstream stream(line);
  const std::vector<std::string> words(std::istream_iterator<std::string>(stream), {});
  if (words.size() < 10) return kNoMemoryLimit;
  const std::string& type = words[words.size() - 3];
  if (type != "cgroup2" && (type != "cgroup" || !ListsMemory(words.back()))) return kNoMemoryLimit;
  const std::optional<std::string> own = OwnCgroup(root, type == "cgroup2");
  // A container may have only a subtree mounted.
  const std::string subtree = words[3] == "/" ? "" : words[3];
  if (!own || !(*own + "/").starts_with(subtree + "/")) return kNoMemoryLimit;
  const std::string mount_point = root + words[4];
  uint64_t limit = LimitOfCgroup(mount_point);
  for (std::string path = own->substr(subtree.size()); !path.empty();
       path.resize(path.rfind('/'))) {
    limit = std::min(limit, LimitOfCgroup(mount_point + path));
  }
  return limit;
}

}  // namespace

uint64_t ReadMemoryLimit(const std::string& root) {
  uint64_t limit = LimitInFile(root + "/proc/meminfo", "MemTotal:", 1024);
  std::ifstream mounts(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    limit = std::min(limit, LimitOfMount(root, line));
  }
  return limit == kNoMemoryLimit ? 0 : limit;
}

}  // namespace holdfast::node
