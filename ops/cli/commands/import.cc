// `holdfast import ...`: converts another mail server's configuration to a policy. Needs no node.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>

#include "base/text.h"
#include "node/common/new_file.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/postfix/postfix_import.h"
#include "proto/postfix_import.pb.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kPostfixFolder = "/etc/postfix";
constexpr std::uintmax_t kImportedFileBytesMax = 256 << 20;
constexpr size_t kColumns = 100;
constexpr std::string_view kDomainsFile = "hosted-domains.csv";
constexpr std::string_view kRecipientsFile = "hosted-recipients.txt";
constexpr std::string_view kAliasesFile = "hosted-aliases.txt";

struct ImportRequest {
  std::string from = std::string(kPostfixFolder);
  std::string master;
  std::string out;
  std::string node_file;
  std::string secrets;
  std::string postmaster;
  std::string hosted;
};

// Devices and pipes are refused, because reading them may never end.
std::optional<std::string> ReadImportedFile(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error) ||
      std::filesystem::file_size(path, error) > kImportedFileBytesMax || error) {
    return std::nullopt;
  }
  std::ifstream file(path, std::ios::binary);
  if (!file) return std::nullopt;
  return std::string(std::istreambuf_iterator<char>(file), {});
}

// A file that main.cf refers to. `folder` may be a copy of /etc/postfix, or part of a copy of /etc.
std::optional<std::string> ReadNamedFile(const std::string& folder, const std::string& path) {
  std::vector<std::string> places;
  if (path.starts_with(kPostfixFolder))
    places.push_back(folder + path.substr(kPostfixFolder.size()));
  if (folder.size() > kPostfixFolder.size() && folder.ends_with(kPostfixFolder)) {
    places.push_back(folder.substr(0, folder.size() - kPostfixFolder.size()) + path);
  }
  places.push_back(path);
  for (const std::string& place : places) {
    if (std::optional<std::string> text = ReadImportedFile(place)) return text;
  }
  return std::nullopt;
}

std::string PlaceOf(const std::string& file, int line) {
  return line == 0 ? file : format("{}:{}", file, line);
}

class ImportRun {
 public:
  ImportRun(Session& session, ImportRequest request)
      : session_(session), request_(std::move(request)) {}

  void Run() {
    PostfixSource source;
    if (!Read(&source)) return;
    result_ = ImportPostfix(source);
    if (!session_.Check(result_.encodings) || !WriteFiles()) return;
    if (session_.json()) return PrintReport();
    PrintList(PostfixVerdict::kTakenOver, "converted");
    PrintReasons();
    PrintNotes(PostfixVerdict::kNotPossible, "NOT POSSIBLE");
    PrintNotes(PostfixVerdict::kNotUnderstood, "not understood");
    session_.out() << "with any configuration\n";
    for (const std::string& difference : result_.general) PrintWrapped(" ", Shown(difference));
    session_.out() << '\n';
    for (const std::string& command : Commands()) session_.out() << Shown(command) << '\n';
  }

 private:
  bool Read(PostfixSource* source) {
    std::string folder = request_.from;
    std::string main = request_.from;
    if (request_.from != "-") {
      std::error_code error;
      if (std::filesystem::is_directory(folder, error)) {
        main = folder + "/main.cf";
      } else {
        folder = std::filesystem::path(main).parent_path().string();
      }
      folder = std::filesystem::absolute(folder.empty() ? "." : folder).lexically_normal().string();
      if (folder.size() > 1 && folder.ends_with('/')) folder.pop_back();
      if (request_.master.empty()) {
        source->master = ReadImportedFile(folder + "/master.cf").value_or("");
      }
    } else {
      folder = kPostfixFolder;
    }
    if (!session_.ReadBytes(main, &source->main)) return false;
    if (!request_.master.empty() && !session_.ReadBytes(request_.master, &source->master)) {
      return false;
    }
    source->main_name = main == "-" ? "postconf" : std::filesystem::path(main).filename().string();
    std::array<char, 256> name{};
    (void)gethostname(name.data(), name.size() - 1);  // On failure, "localhost" is used.
    source->machine = name.front() == '\0' ? "localhost" : name.data();
    source->postmaster = request_.postmaster;
    source->prefer_hosted = !request_.hosted.empty();
    source->folder = folder;
    source->read = [folder](const std::string& path) { return ReadNamedFile(folder, path); };
    return true;
  }

  bool Write(const std::string& path, const std::string& text, const NewFileOptions& options) {
    if (path.empty()) return true;
    const absl::Status status = WriteNewFile(path, text, options);
    if (!status.ok()) session_.Fail(Message(status));
    return status.ok();
  }

  // Without --hosted, the lists are written next to the policy.
  std::string HostedPath(std::string_view name) const {
    if (!request_.hosted.empty()) return format("{}/{}", request_.hosted, name);
    return (std::filesystem::path(request_.out).parent_path() / name).string();
  }

  bool WriteHostedLists() {
    const PostfixHostedLists& lists = result_.hosted;
    if (lists.domains.empty() && lists.aliases.empty()) return true;
    if (request_.hosted.empty() && request_.out.empty()) return true;
    if (!request_.hosted.empty() && !session_.Check(MakeDirectory(request_.hosted))) return false;
    const auto write = [this](std::string_view name, const std::string& text) {
      return text.empty() || Write(HostedPath(name), text, {});
    };
    return write(kDomainsFile, lists.domains) && write(kRecipientsFile, lists.recipients) &&
           write(kAliasesFile, lists.aliases);
  }

  bool WriteFiles() {
    if (!WriteHostedLists() || !Write(request_.out, result_.policy, {}) ||
        !Write(request_.node_file, result_.node_file, {})) {
      return false;
    }
    if (request_.secrets.empty()) return true;
    if (const absl::Status made = MakeDirectory(request_.secrets); !made.ok()) {
      session_.Fail(Message(made));
      return false;
    }
    return std::all_of(result_.secrets.begin(), result_.secrets.end(), [&](const auto& secret) {
      return Write(format("{}/{}", request_.secrets, secret.name), secret.password + "\n",
                   {.secret = true});
    });
  }

  std::vector<std::string> Commands() const {
    std::vector<std::string> commands;
    for (const PostfixSecret& secret : result_.secrets) {
      const std::string place = PlaceOf(secret.from.file, secret.from.line);
      const std::string what = secret.is_zone             ? "zone of the blocklist"
                               : secret.has_secret_user() ? "user name and password"
                                                          : format("password of {}", secret.user);
      commands.push_back(
          request_.secrets.empty()
              ? format("holdfast secret set {}  # {}, {}", secret.name, what, place)
              : format("holdfast secret set {0} < {1}/{0}", secret.name, request_.secrets));
    }
    commands.insert(commands.end(), result_.secret_commands.begin(), result_.secret_commands.end());
    commands.insert(commands.end(), result_.users.begin(), result_.users.end());
    const std::string policy = request_.out.empty() ? "FILE" : request_.out;
    // The following commands read it.
    if (result_.hosted.has_directories || !result_.hosted.to_convert.empty())
      commands.push_back(format("holdfast policy apply {}", policy));
    if (!result_.hosted.domains.empty()) {
      commands.push_back(format("holdfast hosted import {}", HostedPath(kDomainsFile)));
    }
    if (!result_.hosted.recipients.empty()) {
      commands.push_back(format("holdfast recipients import {}", HostedPath(kRecipientsFile)));
    }
    for (const auto& [profile, domains] : result_.hosted.to_convert) {
      std::string& command = commands.emplace_back("holdfast hosted convert");
      if (!profile.empty()) command += " --profile " + profile;
      for (const std::string& domain : domains) command += " " + domain;
    }
    if (!result_.hosted.aliases.empty()) {
      commands.push_back(format("holdfast recipients import {} --aliases{}",
                                HostedPath(kAliasesFile),
                                result_.hosted.has_unlisted_targets ? " --force" : ""));
    }
    if (result_.hosted.has_directories) commands.emplace_back("holdfast directory sync");
    if (request_.out.empty() && !request_.hosted.empty()) {
      commands.emplace_back("no policy was written: use --out FILE");
    } else if (request_.out.empty()) {
      commands.emplace_back(
          "nothing was written: --out FILE writes the policy, --node-file FILE the node file");
    } else {
      commands.push_back(format("holdfast policy check {}", policy));
    }
    return commands;
  }

  void PrintWrapped(const std::string& head, const std::string& words) {
    std::string line = head;
    for (std::string_view rest = words; !rest.empty();) {
      const std::string_view word = rest.substr(0, rest.find(' '));
      rest.remove_prefix(std::min(rest.size(), word.size() + 1));
      if (line.size() + word.size() + 1 > kColumns && line.size() > 2) {
        session_.out() << line << '\n';
        line = "   ";
      }
      line += ' ';
      line += word;
    }
    session_.out() << line << '\n';
  }

  void PrintList(PostfixVerdict verdict, std::string_view title) {
    std::string names;
    for (const PostfixFinding& finding : result_.findings) {
      if (finding.verdict != verdict) continue;
      names += (names.empty() ? "" : ", ") + Shown(finding.name);
    }
    if (names.empty()) return;
    session_.out() << title << '\n';
    PrintWrapped(" ", names);
  }

  void PrintReasons() {
    std::map<std::string, std::string> reasons;
    for (const PostfixFinding& finding : result_.findings) {
      if (finding.verdict != PostfixVerdict::kNoMeaning) continue;
      std::string& names = reasons[finding.text];
      names += (names.empty() ? "" : ", ") + Shown(finding.name);
    }
    if (!reasons.empty()) session_.out() << "without meaning here\n";
    for (const auto& [reason, names] : reasons) PrintWrapped("  " + Shown(reason) + ":", names);
  }

  void PrintNotes(PostfixVerdict verdict, std::string_view title) {
    constexpr int kAlikeMax = 5;  // A table may have thousands of the same kind.
    std::map<std::string, int> alike;
    bool has_title = false;
    for (const PostfixFinding& finding : result_.findings) {
      if (finding.verdict != verdict) continue;
      if (!has_title) session_.out() << title << '\n';
      has_title = true;
      if (++alike[finding.text] > kAlikeMax) continue;
      const std::string place = PlaceOf(finding.file, finding.line);
      session_.out() << format("  {}{}{}: {}\n", Shown(place), place.empty() ? "" : " ",
                               Shown(finding.name), Shown(finding.text));
    }
    for (const auto& [text, count] : alike) {
      if (count > kAlikeMax) {
        session_.out() << format("  and {} more: {}\n", count - kAlikeMax, Shown(text));
      }
    }
  }

  void PrintReport() {
    admin::PostfixImportReport report;
    for (const PostfixFinding& finding : result_.findings) {
      admin::PostfixSetting& setting = *report.add_settings();
      setting.set_outcome(finding.verdict == PostfixVerdict::kTakenOver   ? admin::TAKEN_OVER
                          : finding.verdict == PostfixVerdict::kNoMeaning ? admin::NO_MEANING
                          : finding.verdict == PostfixVerdict::kNotPossible
                              ? admin::NOT_POSSIBLE
                              : admin::NOT_UNDERSTOOD);
      setting.set_file(finding.file);
      setting.set_line(static_cast<uint32_t>(finding.line));
      setting.set_name(finding.name);
      setting.set_text(finding.text);
    }
    for (const PostfixSecret& secret : result_.secrets) {
      if (secret.is_zone) continue;
      admin::PostfixLogin& login = *report.add_logins();
      login.set_secret(secret.name);
      if (!secret.has_secret_user()) login.set_user(secret.user);
      login.set_host(secret.host);
      login.set_file(secret.from.file);
      login.set_line(static_cast<uint32_t>(secret.from.line));
    }
    for (const std::string& command : Commands()) report.add_commands(command);
    for (const std::string& one : result_.general) report.add_general_differences(one);
    session_.PrintJson(report);
  }

  Session& session_;
  ImportRequest request_;
  PostfixImport result_;
};

}  // namespace

void AddImport(CLI::App& app, Session& session) {
  CLI::App* const import =
      app.add_subcommand("import", "Convert the configuration of another mail server");
  import->require_subcommand(1);
  import->footer("Examples:\n  holdfast import postfix --out policy.textproto");
  CLI::App* const verb = import->add_subcommand(
      "postfix", "Convert a Postfix configuration to a policy, and report on each setting");
  const auto request = std::make_shared<ImportRequest>();
  verb->add_option("FROM", request->from,
                   "directory with main.cf and master.cf, or a file with the output of `postconf "
                   "-n`; - for standard input")
      ->capture_default_str();
  verb->add_option("--out", request->out, "write the policy to this file; default: only report");
  verb->add_option("--node-file", request->node_file,
                   "write the node file (host name, listeners, certificate) to this file");
  verb->add_option("--secrets", request->secrets,
                   "write the passwords for other servers and the keys of blocklists into this "
                   "directory, one file each");
  verb->add_option("--hosted", request->hosted,
                   "make the relay domains hosted domains, and write their lists into this "
                   "directory; default: only if they are too large for the policy, next to it");
  verb->add_option("--postmaster", request->postmaster,
                   "address that receives postmaster mail; default: from the Postfix aliases");
  verb->add_option("--master", request->master,
                   "path of master.cf, if it is not in the directory of main.cf");
  verb->footer(
      "Needs no node, and does not change the Postfix configuration.\n"
      "Examples:\n"
      "  holdfast import postfix\n"
      "  holdfast import postfix /etc/postfix --out policy.textproto --node-file node.textproto\n"
      "  postconf -n | holdfast import postfix - --out policy.textproto");
  session.OnRun(verb, [&session, request] { ImportRun(session, *request).Run(); });
}

}  // namespace holdfast::cli
