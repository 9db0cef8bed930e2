// `holdfast queue import`: queues the messages that `holdfastd salvage` has written.
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/saved_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/output/table_print.h"
#include "proto/looks.grpc.pb.h"
#include "proto/mailing.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr size_t kImportPieceBytes = 512 << 10;
constexpr size_t kEnvelopeFileBytesMax = 4 << 20;
constexpr double kImportSecondsPerMessage = 300;  // The longest call that a node serves.

struct QueueImportArguments {
  std::vector<std::string> paths;
  std::string reason;
  bool again = false;
};

std::string ReadUpTo(std::istream& file, size_t bytes_max) {
  std::string bytes;
  char buffer[16 << 10];
  while (file && bytes.size() < bytes_max) {
    file.read(buffer, sizeof(buffer));
    bytes.append(buffer, static_cast<size_t>(file.gcount()));
  }
  return bytes;
}

SavedText ReadEnvelopeFile(std::istream& file) {
  return DecodeSavedText(ReadUpTo(file, kEnvelopeFileBytesMax), SavedFormat::kPlain);
}

// Empty if the export's report is missing or does not say.
std::string ClusterOfExport(const std::filesystem::path& path) {
  std::ifstream file(path / "report.json", std::ios::binary);
  google::protobuf::Struct report;
  if (!google::protobuf::util::JsonStringToMessage(ReadEnvelopeFile(file).text, &report).ok())
    return "";
  return (*report.mutable_fields())["cluster_id"].string_value();
}

class QueueImportRun {
 public:
  QueueImportRun(Session& session, const QueueImportArguments& arguments)
      : session_(session), arguments_(arguments) {}

  void Run() {
    for (const std::string& path : arguments_.paths) {
      if (!Find(path)) return;
    }
    Warn("the source cluster may have delivered this mail; its recipients would get it twice");
    result_.set_remaining(static_cast<uint32_t>(messages_.size()));
    for (const auto& [id, folders] : messages_) {
      if (!Import(id, folders)) {
        session_.err() << "The import is incomplete. Repeat it: no message is queued twice.\n";
        break;
      }
      result_.set_remaining(result_.remaining() - 1);
    }
    std::erase_if(damaged_, [&](const auto& one) {
      return messages_.contains(one.first) || ended_.contains(one.first);
    });
    if (!damaged_.empty()) {
      Warn(format("no export has a whole copy of {} in damaged/",
                  CountOf(damaged_.size(), "message")));
    }
    if (result_.remaining() == 0) AdviseOnMailings();
    Print();
  }

 private:
  using Path = std::filesystem::path;
  using Response = admin::QueueImportResponse;

  void Warn(const std::string& text) {
    if (!warned_.insert(text).second) return;
    session_.err() << format("warning: {}\n", Shown(text));
    result_.add_warnings(MendUtf8(text));
  }

  // The names of the files with these extensions, without them.
  static std::set<std::string> Names(const Path& folder, const std::set<Path>& extensions,
                                     std::error_code& error) {
    std::set<std::string> names;
    for (std::filesystem::directory_iterator file(folder, error), end; file != end;
         file.increment(error)) {
      if (extensions.contains(file->path().extension())) names.insert(file->path().stem());
    }
    return names;
  }

  // Exports are merged by queue id, which is unique only within a cluster.
  bool CheckCluster(const Path& folder) {
    if (clusters_.contains(folder)) return true;
    const std::string id = clusters_[folder] = ClusterOfExport(folder / "..");
    for (const auto& [other, other_id] : clusters_) {
      if (id.empty() || other_id.empty() || id == other_id) continue;
      session_.Fail(
          Shown(format("{} is from cluster {}, but {} is from cluster {}; import each cluster's "
                       "exports separately",
                       other, other_id, folder.string(), id)));
      return false;
    }
    return true;
  }

  bool Find(const Path& path) {
    std::error_code error;
    const Path resolved = std::filesystem::canonical(path, error);
    if (error) {
      session_.Fail(format("cannot read {}: {}", Shown(path.string()), error.message()));
      return false;
    }
    if ((path.extension() == ".json" || path.extension() == ".eml") &&
        std::filesystem::is_regular_file(path, error)) {
      messages_[path.stem()].push_back(path.parent_path());
      return CheckCluster(path.parent_path());
    }
    if (arguments_.again) {
      session_.Fail("--again needs the .json files of single messages");
      return false;
    }
    const bool is_inside =
        resolved.filename() == "messages" && !std::filesystem::exists(path / "messages", error);
    return FindInExport(is_inside ? resolved.parent_path() : path);
  }

  bool FindInExport(const Path& path) {
    std::error_code error;
    const Path folder = path / "messages";
    for (const auto& id : Names(folder, {".json", ".eml"}, error)) messages_[id].push_back(folder);
    if (error) {
      session_.Fail(format("cannot read {}: {}; name a directory that `holdfastd salvage` wrote",
                           Shown(folder.string()), error.message()));
      return false;
    }
    if (!std::filesystem::exists(path / "report.json", error)) {
      Warn(format("{} has no report.json, so that export is incomplete", path.string()));
    }
    for (const auto& list : Names(path / "mailings", {".csv"}, error)) {
      mailings_.insert(list.substr(0, list.find('.')));
    }
    for (const auto& id : Names(path / "damaged", {".json"}, error)) {
      damaged_[id].push_back(path / "damaged");
    }
    std::ifstream ended(path / "ended.txt");
    for (std::string id; ended >> id;) ended_.insert(id);
    return CheckCluster(folder);
  }

  void AdviseOnMailings() {
    session_.AllowSeconds(kImportSecondsPerMessage);
    for (const std::string& id : mailings_) {
      admin::GetMailingRequest request;
      request.set_id(MendUtf8(id));
      admin::MailingResponse response;
      const grpc::Status status =
          session_.Ask(&admin::Mailings::Stub::GetMailing, request, &response);
      if (status.ok()) {
        Warn(
            format("this cluster has mailing {0} ({1}), so do not send its lists in mailings/; see "
                   "`holdfast mailing status {0}`",
                   id, response.mailing().state()));
      } else if (status.error_code() == grpc::StatusCode::NOT_FOUND) {
        Warn(
            format("mailing {} is not in this cluster, and is not imported; unless it was sent "
                   "since, send its list in mailings/ with `holdfast mailing send`",
                   id));
      } else {
        session_.Fail(
            format("cannot look up mailing {}: {}; repeat the import before you send its list",
                   Shown(id), Shown(status.error_message())));
      }
    }
  }

  void AdviseOnSkipped(const std::string& id, const Response& response) {
    if (response.held()) {
      Warn(
          format("{} is held in an export, but not in this cluster; to hold it, run `holdfast "
                 "queue hold {} --reason salvage`",
                 id, response.queue_id()));
    }
    if (arguments_.again && response.result() == Response::IMPORTED_BEFORE) {
      Warn(
          format("{} is or was queued as {}; --again replaces a message only once, and only after "
                 "it has left the queue",
                 id, response.queue_id()));
    }
  }

  // Tries each export's copy until one is accepted. False: the import cannot continue.
  bool Import(const std::string& id, const std::vector<std::string>& folders) {
    if (ended_.contains(id)) {
      result_.set_ended(result_.ended() + 1);
      return true;
    }
    // An export with damaged content may still have the latest recipients and hold.
    std::vector<std::string> with_envelope = damaged_[id];
    with_envelope.insert(with_envelope.end(), folders.begin(), folders.end());
    for (const std::string& folder : folders) {
      Response response;
      if (!Send(id, folder, with_envelope, &response)) return false;
      if (response.result() != Response::REFUSED) {
        if (response.result() != Response::QUEUED) AdviseOnSkipped(id, response);
        Count(response);
        return true;
      }
      Warn(format("{}.json: {}", (Path(folder) / id).string(), response.refusal()));
    }
    session_.Fail(format("{} is not imported", Shown(id)));
    result_.add_refused(MendUtf8(id));
    return true;
  }

  bool Send(const std::string& id, const std::string& folder,
            const std::vector<std::string>& folders, Response* response) {
    const auto open = [&](const std::string& in, std::string_view extension) {
      std::ifstream file(Path(in) / format("{}{}", id, extension), std::ios::binary);
      if (!file && in == folder) {
        response->set_refusal(
            format("cannot read the {} file: {}", extension, std::strerror(errno)));
      }
      return file;
    };
    admin::QueueImportRequest first;
    first.set_reason(arguments_.reason);
    first.set_again(arguments_.again);
    first.set_cluster_id(clusters_[folder]);
    for (const std::string& one : folders) {
      std::ifstream file = open(one, ".json");
      SavedText saved = ReadEnvelopeFile(file);
      if (one == folder && !saved.problem.empty())
        response->set_refusal(format("line {}: {}", saved.line, saved.problem));
      *(one == folder ? first.mutable_envelope() : first.add_other_envelopes()) =
          std::move(saved.text);
    }
    std::ifstream content = open(folder, ".eml");
    if (!response->refusal().empty()) return true;
    bool is_first = true;
    const auto next = [&](admin::QueueImportRequest* request) -> absl::StatusOr<bool> {
      if (std::exchange(is_first, false)) {
        request->Swap(&first);
        return true;
      }
      request->set_content(ReadUpTo(content, kImportPieceBytes));
      return !request->content().empty();
    };
    session_.AllowSeconds(kImportSecondsPerMessage);
    return session_.SendEach(&admin::Looks::Stub::QueueImport, next, response);
  }

  void Count(const Response& response) {
    const Response::Result what = response.result();
    if (what == Response::QUEUED) result_.set_queued(result_.queued() + 1);
    if (what == Response::IMPORTED_BEFORE) {
      result_.set_imported_before(result_.imported_before() + 1);
    }
    if (what == Response::ORIGINAL_FOUND) result_.set_original_found(result_.original_found() + 1);
    if (what == Response::ENDED) result_.set_ended(result_.ended() + 1);
    if (what != Response::QUEUED) return;
    if (response.held()) result_.set_held(result_.held() + 1);
    if (response.uncommitted()) result_.set_uncommitted(result_.uncommitted() + 1);
    if (response.in_doubt()) result_.set_in_doubt(result_.in_doubt() + 1);
    if (response.unknown_stream().empty()) return;
    Warn(format("the policy has no stream {}, so its mail is sent without that stream's settings",
                response.unknown_stream()));
  }

  void Print() {
    if (session_.json()) return session_.PrintJson(result_);
    session_.out() << format("queued {} ({} held, {} uncommitted, {} in doubt)\n",
                             CountOf(result_.queued(), "message"), result_.held(),
                             result_.uncommitted(), result_.in_doubt());
    const std::pair<uint64_t, const char*> others[] = {
        {result_.imported_before(), "imported before"},
        {result_.original_found(), "this cluster has or had the original"},
        {result_.ended(), "ended according to another export"},
        {result_.refused_size(), "invalid files"},
        {result_.remaining(), "the import was interrupted"}};
    for (const auto& [count, why] : others) {
      if (count > 0) session_.out() << format("skipped {}: {}\n", CountOf(count, "message"), why);
    }
  }

  Session& session_;
  const QueueImportArguments& arguments_;
  std::map<std::string, std::vector<std::string>> messages_;  // The folders that have each id.
  std::map<std::string, std::string> clusters_;               // The cluster id of each folder.
  std::set<std::string> ended_;
  std::set<std::string> mailings_;
  std::map<std::string, std::vector<std::string>> damaged_;
  std::set<std::string> warned_;
  admin::QueueImportResult result_;
};

}  // namespace

void AddQueueImport(CLI::App& queue, Session& session) {
  CLI::App* const verb =
      queue.add_subcommand("import", "Queue the messages that `holdfastd salvage` has written");
  const auto arguments = std::make_shared<QueueImportArguments>();
  verb->add_option("PATH", arguments->paths, "directories of exports, or .json files of messages")
      ->required();
  verb->add_flag("--again", arguments->again,
                 "queue the named .json files once more, unless they are still queued");
  verb->add_option("--reason", arguments->reason, "recorded in the audit log");
  verb->footer(
      "The cluster remembers the original queue ids for 30 days, so an import can be repeated.\n"
      "Name the exports of several nodes together: a recipient that has ended in any of them is\n"
      "left out. See docs/runbooks/salvage.md.\n"
      "Examples:\n"
      "  holdfast queue import node2-mail node3-mail --reason \"disk failure\"");
  session.OnRun(verb, [&session, arguments] { QueueImportRun(session, *arguments).Run(); });
}

}  // namespace holdfast::cli
