#include "ops/cli/list_input.h"

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstring>
#include <fstream>

namespace holdfast::cli {

std::optional<std::string> ReadListFile(Session& session, const std::string& path) {
  constexpr size_t kListBytesMax = size_t{1} << 30;
  errno = 0;
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  std::istream& in = path == "-" ? session.in() : file;
  std::string bytes;
  std::string block(size_t{1} << 16, '\0');
  while (in && bytes.size() <= kListBytesMax) {
    in.read(block.data(), static_cast<std::streamsize>(block.size()));
    bytes.append(block, 0, static_cast<size_t>(in.gcount()));
  }
  if (bytes.size() > kListBytesMax) {
    session.Fail(format("{} is larger than 1 GiB; split it by domain", ListLocation(path, 0)));
  } else if (in.bad() || !in.eof()) {
    session.Fail(format("cannot read {}: {}", ListLocation(path, 0), std::strerror(errno)));
  } else {
    return bytes;
  }
  return std::nullopt;
}

std::string ListLocation(const std::string& path, size_t line) {
  const std::string name = path == "-" ? "standard input" : path;
  return line == 0 ? name : format("{}:{}", name, line);
}

void AllowTimeForLists(const CLI::App& app, Session& session) {
  constexpr double kListSeconds = 1800;
  const bool is_given = app.count("--timeout") > 0;
  session.AllowSeconds(is_given ? session.options().timeout_seconds : kListSeconds);
}

}  // namespace holdfast::cli
