// `holdfast queue export`: one recipient's waiting and kept mail, or dead letters, as a Maildir.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <string>
#include <utility>

#include "base/text.h"
#include "ops/cli/commands/kept.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

constexpr double kExportSeconds = 300;  // The longest call that a node serves.
constexpr const char* kMaildirFolders[] = {"tmp", "new", "cur"};

// Writes each message to tmp/, and moves it to new/ once it is complete.
class MaildirWriter {
 public:
  MaildirWriter(std::string path, Session& session) : path_(std::move(path)), session_(session) {}

  bool Create() {
    if (mkdir(path_.c_str(), 0700) != 0) {
      if (errno != EEXIST) return Failed("create", path_);
      session_.Fail(format("{} exists already; choose a new directory", path_));
      return false;
    }
    for (const char* folder : kMaildirFolders) {
      if (mkdir(PathOf(folder, "").c_str(), 0700) != 0) return Failed("create", path_);
    }
    return true;
  }

  void Take(const admin::QueueExportPart& part) {
    if (!part.queue_id().empty()) Finish();
    if (failed_) return;
    if (!part.queue_id().empty()) return Open(part);
    if (part.unreadable().empty()) {
      file_ << part.content();
      return;
    }
    session_.Fail(format("{} is not exported: {}", current_.queue_id(), part.unreadable()));
    result_.add_unreadable(current_.queue_id());
    Discard();
  }

  // Completes the current message, if there is one.
  void Finish() {
    if (!file_.is_open()) return;
    const auto bytes = static_cast<uint64_t>(file_.tellp());
    file_.close();
    const std::string written = PathOf("tmp", current_.queue_id());
    const timespec accepted{current_.accepted().seconds(), 0};
    const timespec times[2] = {accepted, accepted};  // Mail readers sort by it.
    if (file_.fail() || chmod(written.c_str(), 0600) != 0 ||
        utimensat(AT_FDCWD, written.c_str(), times, 0) != 0 ||
        std::rename(written.c_str(), PathOf("new", current_.queue_id()).c_str()) != 0) {
      Failed("write", written);
      unlink(written.c_str());
      return;
    }
    result_.set_waiting(result_.waiting() + (current_.waiting() ? 1 : 0));
    result_.set_kept(result_.kept() + (current_.waiting() ? 0 : 1));
    result_.set_bytes(result_.bytes() + bytes);
  }

  // After a failed call. An empty Maildir is removed, so that the command can be repeated.
  void Abandon() {
    Discard();
    if (result_.waiting() + result_.kept() > 0) return session_.Fail("the export is incomplete");
    for (const char* folder : kMaildirFolders) rmdir(PathOf(folder, "").c_str());
    rmdir(path_.c_str());
  }

  bool failed() const { return failed_; }
  const admin::QueueExportResult& result() const { return result_; }

 private:
  std::string PathOf(const char* folder, const std::string& name) const {
    return format("{}/{}/{}", path_, folder, name);
  }

  bool Failed(const char* action, const std::string& path) {
    session_.Fail(format("cannot {} {}: {}", action, path, std::strerror(errno)));
    failed_ = true;
    return false;
  }

  void Open(const admin::QueueExportPart& part) {
    const std::string& id = part.queue_id();
    const auto is_digit = [](char c) { return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z'); };
    if (!std::all_of(id.begin(), id.end(), is_digit)) {
      failed_ = true;
      return session_.Fail("the node sent an invalid queue id");
    }
    current_ = part;
    file_.open(PathOf("tmp", id), std::ios::binary);
    if (!file_) Failed("create", PathOf("tmp", id));
  }

  void Discard() {
    if (!file_.is_open()) return;
    file_.close();
    unlink(PathOf("tmp", current_.queue_id()).c_str());
  }

  const std::string path_;
  Session& session_;
  admin::QueueExportPart current_;
  std::ofstream file_;
  admin::QueueExportResult result_;
  bool failed_ = false;
};

void RunQueueExport(Session& session, const admin::QueueExportRequest& request,
                    const std::string& path) {
  MaildirWriter maildir(path, session);
  if (!maildir.Create()) return;
  session.AllowSeconds(kExportSeconds);
  const bool done =
      session.Stream<admin::Kept::Stub, admin::QueueExportRequest, admin::QueueExportPart>(
          &admin::Kept::Stub::QueueExport, request,
          [&maildir](const admin::QueueExportPart& part) { maildir.Take(part); });
  if (done) maildir.Finish();
  if (!done || maildir.failed()) return maildir.Abandon();
  const admin::QueueExportResult& result = maildir.result();
  if (session.json()) return session.PrintJson(result);
  session.out() << format("exported {} ({}) to {}: {} waiting, {} kept\n",
                          CountOf(result.waiting() + result.kept(), "message"),
                          BytesText(result.bytes()), Shown(path), CountText(result.waiting()),
                          CountText(result.kept()));
}

}  // namespace

void AddQueueExport(CLI::App& queue, Session& session) {
  CLI::App* const verb =
      queue.add_subcommand("export", "Write a recipient's mail, or dead letters, to a new Maildir");
  const auto request = std::make_shared<admin::QueueExportRequest>();
  const std::shared_ptr<admin::KeptSelection> selection(request, request->mutable_selection());
  const auto path = std::make_shared<std::string>();
  AddCopyIds(verb, selection);
  verb->add_option("--maildir", *path, "the directory to create; it must not exist")->required();
  AddCopyOptions(verb, selection);
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Each export is recorded in the audit log. The originals stay queued, and held mail is left\n"
      "out. Files are named by queue id and contain no envelope. An export may take five minutes.\n"
      "Examples:\n"
      "  holdfast queue export --recipient anna@customer.example --maildir anna\n"
      "  holdfast queue export --failed --unreported --maildir unreported");
  session.OnRun(verb, [&session, request, selection, path] {
    if (selection->failed() || HasLetterConditions(*selection)) {
      DefaultToAllDomains(selection.get());
    } else if (selection->recipient().empty()) {
      throw CLI::RequiredError("--recipient");
    }
    RunQueueExport(session, *request, *path);
  });
}

}  // namespace holdfast::cli
