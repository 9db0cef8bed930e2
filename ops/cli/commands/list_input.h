// ops/cli/commands/list_input.h
// What `holdfast hosted` and `holdfast recipients` share: reading a large file, and reporting its
// problems by line.
// Threads: one. Errors: printed through Session::Fail().
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/lists/list_text.h"
#include "ops/cli/core/session.h"
#include "proto/hosted.grpc.pb.h"

namespace holdfast::cli {

using HostedStub = admin::Hosted::Stub;

// Reads a file; "-" is standard input. One of more than `mebibytes_max` is refused, with `advice`.
std::optional<std::string> ReadListFile(Session& session, const std::string& path,
                                        size_t mebibytes_max = 1024,
                                        std::string_view advice = "split it");

// "addresses.txt:12"; without a number if `line` is 0.
std::string ListLocation(const std::string& path, size_t line);

// Restarts the time limit, because reading may have taken long. Unless --timeout was given, the
// limit is long enough for millions of entries.
void AllowTimeForLists(const CLI::App& app, Session& session);

// Reads all pages. False when a call failed.
bool FetchHostedList(Session& session, admin::HostedListRequest request,
                     admin::HostedListResponse* all);

// "a.example, b.example and 3 more".
std::string DomainsText(const std::vector<std::string>& domains);

// The domains that an import with --complete leaves unchanged, each with its first problem.
class SkippedDomains {
 public:
  explicit SkippedDomains(std::string path) : path_(std::move(path)) {}

  // A problem in a last line without a newline suggests that the rest of the file is missing.
  void FindUnterminatedLine(std::string_view bytes);
  void SuspectTruncation(size_t line);
  // If this is not empty, nothing may be imported.
  const lists::ListProblems& truncation() const { return truncation_; }

  void Add(const std::string& domain, size_t line, std::string_view why, bool needs_force = false);
  // Moves the problems here, unless one of them concerns the whole file.
  void Take(lists::ListProblems* problems, bool needs_force = false);
  bool contains(const std::string& domain) const { return problems_.contains(domain); }
  size_t size() const { return problems_.size(); }
  // Prints each as a failure, and adds it to a response.
  void Report(Session& session,
              google::protobuf::RepeatedPtrField<admin::HostedProblem>* skipped) const;

 private:
  const std::string path_;
  std::map<std::string, admin::HostedProblem> problems_;
  size_t unterminated_line_ = 0;
  lists::ListProblems truncation_;
};

// Adds `hosted convert`.
void AddHostedConvert(const CLI::App& app, CLI::App* hosted, Session& session);

// Adds the problems of a file to a HostedChangeResponse or RecipientsChangeResponse.
template <typename Response>
void AddListProblems(const std::string& path, const lists::ListProblems& problems,
                     Response* response) {
  for (const lists::ListProblem& problem : problems.first()) {
    response->add_problems()->set_text(
        format("{}: {}", ListLocation(path, problem.line), problem.text));
  }
  response->set_problem_count(static_cast<uint32_t>(problems.count()));
}

// Prints the response if JSON was requested, and fails if it has problems. True if the caller
// should now describe the result as text.
template <typename Response>
bool ReportListChange(Session& session, const Response& response) {
  if (session.json()) session.PrintJson(response);
  if (response.problems().empty()) return !session.json();
  for (const admin::HostedProblem& problem : response.problems()) session.Fail(problem.text());
  const auto shown = static_cast<uint32_t>(response.problems_size());
  session.Fail(response.problem_count() > shown
                   ? format("nothing was changed; {} of {} problems are shown", shown,
                            response.problem_count())
                   : "nothing was changed");
  return false;
}

}  // namespace holdfast::cli
