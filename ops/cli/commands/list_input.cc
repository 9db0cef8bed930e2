#include "ops/cli/commands/list_input.h"
#include "ops/cli/core/pages.h"

#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

namespace holdfast::cli {

std::optional<std::string> ReadListFile(Session& session, const std::string& path,
                                        size_t mebibytes_max, std::string_view advice) {
  const size_t bytes_max = mebibytes_max << 20;
  std::error_code no_size;  // Such as that of a pipe.
  size_t size = path == "-" ? 0 : std::filesystem::file_size(path, no_size);
  if (no_size) size = 0;
  errno = 0;
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  std::istream& in = path == "-" ? session.in() : file;
  std::string bytes;
  if (size <= bytes_max) bytes.reserve(size);
  std::string block(size_t{1} << 16, '\0');
  while (in && size <= bytes_max) {
    in.read(block.data(), static_cast<std::streamsize>(block.size()));
    size = bytes.size() + static_cast<size_t>(in.gcount());
    if (size <= bytes_max) bytes.append(block, 0, static_cast<size_t>(in.gcount()));
  }
  if (size > bytes_max) {
    const std::string limit = mebibytes_max % 1024 == 0 ? format("{} GiB", mebibytes_max / 1024)
                                                        : format("{} MiB", mebibytes_max);
    session.Fail(format("{} is larger than {}; {}", ListLocation(path, 0), limit, advice));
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

bool FetchHostedList(Session& session, admin::HostedListRequest request,
                     admin::HostedListResponse* all) {
  const auto add = [all](const admin::HostedListResponse& page) {
    all->MergeFrom(page);
    all->clear_next();
  };
  return ForEachPage(session, &HostedStub::HostedList, std::move(request), TimeLimit::kAllPages,
                     add);
}

void SkippedDomains::FindUnterminatedLine(std::string_view bytes) {
  if (bytes.ends_with('\n')) return;
  lists::ListProblems ignored;
  const std::string text = lists::DecodeListText(bytes, SavedFormat::kAddressList, &ignored);
  if (text.ends_with('\n')) return;
  unterminated_line_ = static_cast<size_t>(std::ranges::count(text, '\n')) + 1;
}

void SkippedDomains::SuspectTruncation(size_t line) {
  if (line == 0 || line != unterminated_line_ || !truncation_.empty()) return;
  truncation_.Add(
      line,
      "the file seems to be truncated in this line; if it is complete, end it with a newline");
}

void SkippedDomains::Add(const std::string& domain, size_t line, std::string_view why,
                         bool needs_force) {
  if (!needs_force) SuspectTruncation(line);
  const auto [found, is_new] = problems_.try_emplace(domain);
  if (!is_new) return;
  found->second.set_domain(domain);
  found->second.set_text(format("{}: {} was skipped: {}", ListLocation(path_, line), domain, why));
  found->second.set_needs_force(needs_force);
}

void SkippedDomains::Take(lists::ListProblems* problems, bool needs_force) {
  if (problems->by_domain().contains("")) return;
  for (const auto& [domain, problem] : problems->by_domain())
    Add(domain, problem.line, problem.text, needs_force);
  *problems = {};
}

void SkippedDomains::Report(
    Session& session, google::protobuf::RepeatedPtrField<admin::HostedProblem>* skipped) const {
  for (const auto& [domain, problem] : problems_) {
    session.Fail(problem.text());
    *skipped->Add() = problem;
  }
}

std::string DomainsText(const std::vector<std::string>& domains) {
  constexpr size_t kNamedMax = 10;
  const size_t named = std::min(domains.size(), kNamedMax);
  return format("{}{}", fmt::join(domains.data(), domains.data() + named, ", "),
                named < domains.size() ? format(" and {} more", domains.size() - named) : "");
}

}  // namespace holdfast::cli
