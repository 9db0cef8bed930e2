#include "ops/cli/core/session.h"

#include <fmt/ranges.h>
#include <google/protobuf/util/json_util.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iostream>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/utf8.h"
#include "base/written_text.h"
#include "node/common/version.h"
#include "node/config/reason_socket.h"
#include "ops/cli/output/json_numbers.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/output/where_text.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/remote/remote_node.h"
#include "ops/cli/remote/tls_diagnosis.h"

namespace holdfast::cli {
namespace {

constexpr size_t kFileBytesMax = 1 << 20;
constexpr const char* kInstalledDirectory = "/var/lib/holdfast";
constexpr const char* kInstalledSocket = "/var/lib/holdfast/admin.sock";
constexpr const char* kInstalledNodeFile = "/etc/holdfast/node.textproto";

// Also where we may not look: the attempt to connect says why.
bool IsThere(const char* path) { return access(path, F_OK) == 0 || errno == EACCES; }

std::string DefaultSocket() {
  return !IsThere(kSocketHere) && IsThere(kInstalledDirectory) ? kInstalledSocket : kSocketHere;
}

// At most kFileBytesMax + 1 bytes, so that the caller sees when there are too many.
std::string ReadBounded(std::istream& in) {
  std::string text(kFileBytesMax + 1, '\0');
  in.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<size_t>(in.gcount()));
  return text;
}

using LateGroups = google::protobuf::RepeatedPtrField<admin::LateGroup>;

// Those that are late for the same reason.
struct LateTogether {
  std::string names;  // "group 3", "groups 1, 2, 3", "the control group".
  bool several = false;
};

std::map<std::string, LateTogether> ByReason(const LateGroups& late) {
  std::map<std::string, std::vector<uint32_t>> numbers;
  for (const admin::LateGroup& one : late) numbers[one.reason()].push_back(one.group());
  std::map<std::string, LateTogether> all;
  for (const auto& [reason, groups] : numbers) {
    LateTogether& together = all[reason];
    together.several = groups.size() > 1;
    together.names =
        groups == std::vector<uint32_t>{0}
            ? "the control group"
            : format("group{} {}", together.several ? "s" : "", fmt::join(groups, ", "));
  }
  return all;
}

}  // namespace

void Session::OnRun(CLI::App* verb, std::function<void()> action) {
  verb->callback([this, action = std::move(action)] { action_ = action; });
}

void Session::OnChange(CLI::App* verb, std::function<void()> action) {
  OnRun(verb, [this, action = std::move(action)] {
    action();
    if (exit_code_ == kDone) TellWhere();
  });
}

void Session::OnLocal(CLI::App* verb, std::function<void()> action) {
  OnRun(verb, [this, action = std::move(action)] {
    PreferLocalNode();
    if (!options_.address.empty()) {
      throw CLI::ValidationError(
          "--address",
          format(
              "this command acts on the local machine, not on {}. Run it there, without --address",
              Shown(options_.address)));
    }
    if (is_remote()) {
      throw CLI::ValidationError("--context",
                                 "this command acts on the local machine. Run it on the node, "
                                 "without --context and HOLDFAST_CONTEXT");
    }
    action();
  });
}

void Session::OnOneNode(CLI::App* verb, std::function<void(const std::string& node)> action) {
  const auto name = std::make_shared<std::string>();
  verb->add_option("--node", *name,
                   "name or id of the node; default: the local one, or that of --address");
  OnRun(verb, [this, verb, name, action = std::move(action)] {
    if (!name->empty()) {
      // A script on a node must not turn to the cluster of `context use`.
      if (NodeAnswers()) PreferLocalNode();
      return action(*name);
    }
    // An unset shell variable must not select the local node, except for a drain.
    if (verb->count("--node") > 0 && !verb->get_name().ends_with("drain"))
      throw CLI::ValidationError("--node", "its value is empty");
    PreferLocalNode();
    if (is_remote() && options_.address.empty()) {
      throw CLI::ValidationError("--context", "this command acts on one node; name it with --node");
    }
    action("");
  });
}

std::optional<admin::ClusterStatusResponse> Session::AskCluster() {
  constexpr std::chrono::seconds kPatience(2);
  if (channel_ == nullptr) return std::nullopt;
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + kPatience);
  admin::ClusterStatusResponse cluster;
  admin::Admin::Stub stub(channel_);
  if (!stub.ClusterStatus(&context, admin::ClusterStatusRequest(), &cluster).ok()) {
    return std::nullopt;
  }
  return cluster;
}

const MemberNames& Session::Names() {
  static const MemberNames kNone;
  if (!names_ && channel_ != nullptr)
    names_.emplace(AskCluster().value_or(admin::ClusterStatusResponse()).nodes());
  return names_ ? *names_ : kNone;
}

void Session::TellWhere() {
  if (json() || std::exchange(told_where_, true)) return;
  const std::optional<admin::ClusterStatusResponse> cluster = AskCluster();
  const std::string where = cluster ? WhereItHolds(*cluster) : "";
  if (!where.empty())
    err() << "note: committed " << MemberNames(cluster->nodes()).In(where) << '\n';
}

void Session::PreferLocalNode() {
  if (!uses_current_context_ || !options_.address.empty()) return;
  options_.context.clear();
  node_is_named_ = false;
}

int Session::Run(bool has_target) {
  const char* const context = std::getenv("HOLDFAST_CONTEXT");
  if (context != nullptr && options_.context.empty() && options_.socket.empty() &&
      options_.key_file.empty()) {
    options_.context = context;
  } else if (!has_target && options_.authority_file.empty() && options_.certificate_file.empty() &&
             options_.key_file.empty()) {
    options_.context = CurrentContext();
    uses_current_context_ = is_remote();
  }
  if (!options_.address.empty() && options_.context.empty() &&
      (options_.authority_file.empty() || options_.certificate_file.empty() ||
       options_.key_file.empty())) {
    throw CLI::ValidationError(
        "--address requires --authority, --certificate and --key, or --context");
  }
  node_is_named_ = !options_.socket.empty() || is_remote();
  if (options_.socket.empty()) options_.socket = DefaultSocket();
  AllowSeconds(options_.timeout_seconds);
  action_();
  return exit_code_;
}

void Session::AllowSeconds(double seconds) {
  options_.timeout_seconds = seconds;
  deadline_ = SecondsFromNow(seconds);
}

void Session::NoteVersion(std::string_view running) {
  if (is_remote() || running == node::kVersion) return;
  err() << format("note: {} is installed, but this node runs {}: run `holdfast node restart`\n",
                  node::kVersion, Shown(running));
}

std::string Session::Actor() {
  // Under sudo the person is meant, not root.
  const char* const sudo_user = std::getenv("SUDO_USER");
  std::string name = sudo_user != nullptr && *sudo_user != '\0' ? sudo_user : "";
  if (name.empty()) {
    const struct passwd* const entry = getpwuid(getuid());
    name = entry != nullptr ? entry->pw_name : format("uid-{}", getuid());
  }
  // Metadata may hold printable ASCII only.
  std::replace_if(
      name.begin(), name.end(), [](char c) { return c <= ' ' || c >= 0x7f; }, '_');
  return name;
}

std::string Session::SocketProblem() const {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (options_.socket.size() >= sizeof address.sun_path) return "the path is too long";
  std::memcpy(address.sun_path, options_.socket.data(), options_.socket.size());
  const int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return std::strerror(errno);
  const bool connected =
      connect(probe, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  const int error = errno;
  std::string problem = connected ? "" : std::strerror(error);
  if (!connected && error == EACCES) problem += "; run the command as root or as the node's user";
  close(probe);
  return problem;
}

bool Session::NoNodeRuns() const {
  const std::string problem = SocketProblem();
  return problem == std::strerror(ENOENT) || problem == std::strerror(ECONNREFUSED);
}

void Session::FailToReach(std::string_view text) {
  if (quiet_) return;
  err() << "cannot reach " << Shown(text) << '\n';
  exit_code_ = kUnreachable;
}

bool Session::Unreachable(std::string_view why) {
  const std::string reason = is_remote() || quiet_ ? "" : node::AskReasonSocket(options_.socket);
  if (!reason.empty()) {
    FailToReach(format("{}: holdfastd is running, but cannot create this socket: {}",
                       options_.socket, reason));
    return false;
  }
  FailToReach(is_remote() ? format("{}: {}", options_.address, why)
                          : format("{}: {} (is holdfastd running?)", options_.socket, why));
  if (quiet_ || node_is_named_) return false;
  if (ContextNames().empty()) {
    if (!IsThere(kInstalledNodeFile))
      err() << "note: this machine has no node file; to create one, run `holdfast setup`\n";
    return false;
  }
  err() << (uses_current_context_
                ? "note: this command uses the current context only with --node or --address\n"
                : "note: to use a saved context, run `holdfast context use NAME`\n");
  return false;
}

bool Session::ReadCredentials(admin::AdminBundle* credentials) {
  if (options_.context.empty()) {
    credentials->add_addresses(options_.address);
    return ReadPem(options_.authority_file, credentials->mutable_authority()) &&
           ReadPem(options_.certificate_file, credentials->mutable_certificate()) &&
           ReadPem(options_.key_file, credentials->mutable_key());
  }
  absl::StatusOr<admin::AdminBundle> context = LoadContext(options_.context);
  if (!Check(context.status())) return false;
  *credentials = *std::move(context);
  return options_.address.empty() || Check(SetAdminAddresses({options_.address}, credentials));
}

bool Session::ConnectToContext(admin::AdminBundle context) {
  const std::vector<std::string> known = AdminAddresses(context);
  const absl::StatusOr<RemoteNode> node = ChooseNode(known, context, deadline_);
  if (absl::IsPermissionDenied(node.status()) && !quiet_) return Check(node.status());
  if (!node.ok()) {
    FailToReach(Message(node.status()));
    return false;
  }
  channel_ = node->channel;
  connected_address_ = node->address;
  const auto& members = node->cluster.nodes();
  // Addresses are forgotten only while all members report theirs.
  if (members.size() > 1 && std::ranges::all_of(members, &admin::ClusterNode::admin_port)) {
    context.clear_discovered();
  }
  for (const admin::ClusterNode& member : members) {
    const std::string address = AdminAddressOf(member, *node);
    if (member.admin_port() != 0 && std::ranges::count(context.discovered(), address) == 0) {
      context.add_discovered(address);
    }
  }
  // A read-only context still works.
  if (AdminAddresses(context) != known) (void)SaveContext(options_.context, context, true);
  return true;
}

bool Session::Connect() {
  if (channel_ != nullptr) return true;
  if (!is_remote()) {
    if (const std::string problem = SocketProblem(); !problem.empty()) return Unreachable(problem);
    const auto channel = OpenChannel("unix:" + options_.socket, nullptr, deadline_);
    channel_ = channel.value_or(nullptr);
    return channel.ok() || Unreachable(Message(channel.status()));
  }
  admin::AdminBundle credentials;
  if (!ReadCredentials(&credentials)) return false;
  if (!quiet_) err() << ExpiryWarning(credentials, options_.context);
  if (options_.address.empty()) return ConnectToContext(std::move(credentials));
  connected_address_ = credentials.addresses(0);
  const auto channel = OpenChannel(connected_address_, &credentials, deadline_);
  channel_ = channel.value_or(nullptr);
  return channel.ok() ||
         Unreachable(WhyNoChannel(channel.status(), connected_address_, credentials));
}

bool Session::Accept(const grpc::Status& status) {
  if (status.ok()) return true;
  switch (status.error_code()) {
    case grpc::StatusCode::DEADLINE_EXCEEDED:
      // The node has time limits of its own, which may be shorter than ours.
      Fail(format("{}, so the outcome is unknown; check the state before you try again",
                  status.error_message().empty() || SecondsFromNow(1) >= deadline_
                      ? format("no answer within {:g} s", options_.timeout_seconds)
                      : format("the node stopped waiting ({})", status.error_message())));
      break;
    case grpc::StatusCode::UNIMPLEMENTED:
      // Without words it comes from gRPC at the node, and with these from gRPC here.
      if (status.error_message().empty()) {
        Fail("this node does not support the command; it may run an older version");
      } else if (status.error_message().starts_with("No message returned")) {
        Fail("cannot parse the node's response; see its log");
      } else {
        Fail(status.error_message());
      }
      break;
    default:
      Fail(status.error_message());
      if (status.error_code() == grpc::StatusCode::UNAVAILABLE &&
          channel_->GetState(false) != GRPC_CHANNEL_READY) {
        Fail(
            "the connection was lost, so the outcome is unknown; check the state before you try "
            "again");
      }
  }
  if (status.error_code() == grpc::StatusCode::UNAVAILABLE ||
      status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    const std::optional<admin::ClusterStatusResponse> cluster = AskCluster();
    const std::string missing = cluster ? MissingMajority(*cluster) : "";
    if (!missing.empty()) Fail(missing);
  }
  return false;
}

void Session::Fail(std::string_view text) {
  const std::string shown = Shown(text);
  err() << "holdfast: " << (MemberNames::AreNeededIn(shown) ? Names().In(shown) : shown) << '\n';
  exit_code_ = kFailed;
}

void Session::NoteLate(const LateGroups& late) {
  for (const auto& [reason, together] : ByReason(late)) {
    err() << format("note: this node's view of {} may be out of date: {}\n", together.names,
                    Shown(reason));
  }
}

void Session::FailLate(const LateGroups& late) {
  for (const auto& [reason, together] : ByReason(late)) {
    Fail(
        format("{} {} skipped, because this node may not know all of {} messages: {}; use another "
               "node, or try again",
               together.names, together.several ? "were" : "was",
               together.several ? "their" : "its", reason));
  }
}

bool Session::to_terminal() const { return &streams_.out == &std::cout && isatty(STDOUT_FILENO); }

bool Session::from_terminal() const { return &streams_.in == &std::cin && isatty(STDIN_FILENO); }

bool Session::ReadFromTerminal() {
  auto terminal = std::make_shared<std::ifstream>("/dev/tty");
  if (terminal->is_open()) terminal_ = std::move(terminal);
  return terminal_ != nullptr;
}

void Session::PrintJson(const google::protobuf::Message& message) {
  google::protobuf::util::JsonPrintOptions json_options;
  json_options.preserve_proto_field_names = true;
  json_options.always_print_primitive_fields = true;
  std::string text;
  const auto status = google::protobuf::util::MessageToJsonString(message, &text, json_options);
  if (!status.ok()) {
    Fail("the answer cannot be written as JSON");
    return;
  }
  out() << (options_.output == "json-numbers" ? WithNumbers(text, *message.GetDescriptor()) : text)
        << '\n';
}

bool Session::ReadBytes(const std::string& path, std::string* bytes) {
  if (path == "-") {
    *bytes = ReadBounded(streams_.in);
  } else {
    errno = 0;
    std::ifstream file(path, std::ios::binary);
    *bytes = ReadBounded(file);
    if (!file.is_open() || file.bad()) {
      Fail(format("cannot read {}: {}", path, std::strerror(errno)));
      return false;
    }
  }
  if (bytes->size() <= kFileBytesMax) return true;
  Fail(format("{} has more than {} bytes", path, kFileBytesMax));
  return false;
}

bool Session::ReadFile(const std::string& path, SavedFormat saved_as, std::string* text) {
  if (!ReadBytes(path, text)) return false;
  const std::string name = path == "-" ? "standard input" : path;
  if (saved_as == SavedFormat::kConfiguration) {
    WrittenText written = ReadWrittenText(*text);
    *text = std::move(written.text);
    if (written.problems.empty()) return true;
    const WrittenProblem& problem = written.problems.front();
    Fail(format("{}:{}:{}: {}", name, problem.line, problem.column, problem.text));
    return false;
  }
  const absl::StatusOr<std::string> saved = SavedTextOf(name, *text, saved_as);
  *text = saved.value_or("");
  return Check(saved.status());
}

}  // namespace holdfast::cli
