// ops/cli/core/session.h
// Session is one run of the command line: the options that every verb shares, the connection, and
// how answers and failures are shown. The files of the nouns use it; nobody else.
// Threads: one. Errors: Call() prints what went wrong and remembers the exit code.
#pragma once

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/saved_text.h"
#include "base/status.h"
#include "ops/cli/core/streams.h"
#include "ops/cli/output/node_names.h"
#include "proto/admin.grpc.pb.h"
#include "proto/bundle.pb.h"

namespace CLI {
class App;
}

namespace holdfast::cli {

// The admin socket of a node that was started in this directory, without a node file.
inline constexpr char kSocketHere[] = "holdfast-data/admin.sock";

struct GlobalOptions {
  // Empty: that of a node which was started in this directory, else that of the installed one.
  std::string socket;
  // Not empty: over TCP with the three files instead of the socket.
  std::string address;
  // Not empty: over TCP with that context's certificate, to `address` or else to its nodes.
  std::string context;
  std::string authority_file;
  std::string certificate_file;
  std::string key_file;
  std::string output = "table";
  double timeout_seconds = 30;
  bool timeout_is_given = false;
};

class Session {
 public:
  explicit Session(const Streams& streams) : streams_(streams) {}

  GlobalOptions& options() { return options_; }
  std::istream& in() { return terminal_ ? *terminal_ : streams_.in; }
  std::ostream& out() { return streams_.out; }
  std::ostream& err() { return streams_.err; }
  bool json() const { return options_.output != "table"; }

  // Sets what the chosen verb does; run once the arguments are parsed.
  void OnRun(CLI::App* verb, std::function<void()> action);
  // The same for one that changes what all nodes have; it then says where that holds.
  void OnChange(CLI::App* verb, std::function<void()> action);
  // The same for one that acts on this machine. Over TCP it is a usage error.
  void OnLocal(CLI::App* verb, std::function<void()> action);
  // The same for one that acts on one node, and so gets the option --node. If `node` is empty,
  // it acts on the node that answers, which a context must not choose.
  void OnOneNode(CLI::App* verb, std::function<void(const std::string& node)> action);
  // `has_target`: --socket or --context was given, if only with an empty value.
  int Run(bool has_target);
  // Ignores the context of `context use`, unless --address names one of its nodes.
  void PreferLocalNode();

  bool is_remote() const { return !options_.address.empty() || !options_.context.empty(); }
  // Of a remote session, with its addresses. False when it failed, as with Call().
  bool ReadCredentials(admin::AdminBundle* credentials);
  // Of a remote session after a successful call.
  const std::string& connected_address() const { return connected_address_; }
  // "cannot reach " and the text on the error stream, and exit code 3.
  void FailToReach(std::string_view text);

  // A method of any of the socket's services, `&admin::Admin::Stub::Status`.
  template <typename Stub, typename Request, typename Response>
  using Method = grpc::Status (Stub::*)(grpc::ClientContext*, const Request&, Response*);
  // False when it failed: that is printed already, and the exit code set.
  template <typename Stub, typename Request, typename Response>
  bool Call(Method<Stub, Request, Response> method, const Request& request, Response* response) {
    if (!Connect()) return false;
    grpc::ClientContext context;
    context.set_deadline(deadline_);
    context.AddMetadata("holdfast-actor", Actor());
    Stub stub(channel_);
    return Accept((stub.*method)(&context, request, response));
  }

  // Calls the method and prints its response: as JSON if that was asked for, else with `print`.
  template <typename Stub, typename Request, typename Response, typename Print>
  void Show(Method<Stub, Request, Response> method, const Request& request, const Print& print) {
    Response response;
    if (!Call(method, request, &response)) return;
    if (json()) return PrintJson(response);
    print(response);
  }

  // Of a method that answers with a stream.
  template <typename Stub, typename Request, typename Response>
  using Streaming = std::unique_ptr<grpc::ClientReader<Response>> (Stub::*)(grpc::ClientContext*,
                                                                            const Request&);
  // Gives each message to `take`. False when it failed, as with Call(), or, without a word, when
  // the node went away and `again` is set: then the next call connects anew.
  template <typename Stub, typename Request, typename Response>
  bool Follow(Streaming<Stub, Request, Response> method, const Request& request, bool* again,
              const std::function<void(const Response&)>& take) {
    *again = false;
    if (!Connect()) return false;
    grpc::ClientContext context;
    Stub stub(channel_);
    const auto reader = (stub.*method)(&context, request);
    for (Response message; reader->Read(&message);) take(message);
    const grpc::Status status = reader->Finish();
    *again = status.error_code() == grpc::StatusCode::UNAVAILABLE ||
             status.error_code() == grpc::StatusCode::CANCELLED;
    if (!*again) return Accept(status);
    Disconnect();
    return false;
  }
  // The same within the common --timeout, for an answer that comes in pieces.
  template <typename Stub, typename Request, typename Response>
  bool Stream(Streaming<Stub, Request, Response> method, const Request& request,
              const std::function<void(const Response&)>& take) {
    if (!Connect()) return false;
    grpc::ClientContext context;
    context.set_deadline(deadline_);
    context.AddMetadata("holdfast-actor", Actor());
    Stub stub(channel_);
    const std::unique_ptr<grpc::ClientReader<Response>> reader = (stub.*method)(&context, request);
    Response one;
    while (reader->Read(&one)) take(one);
    return Accept(reader->Finish());
  }

  // Of a method that takes a stream, all of `requests`.
  template <typename Stub, typename Request, typename Response>
  using Taking = std::unique_ptr<grpc::ClientWriter<Request>> (Stub::*)(grpc::ClientContext*,
                                                                        Response*);
  template <typename Stub, typename Request, typename Response>
  bool Send(Taking<Stub, Request, Response> method, const std::vector<Request>& requests,
            Response* response) {
    if (!Connect()) return false;
    grpc::ClientContext context;
    context.set_deadline(deadline_);
    context.AddMetadata("holdfast-actor", Actor());
    Stub stub(channel_);
    const std::unique_ptr<grpc::ClientWriter<Request>> writer = (stub.*method)(&context, response);
    // Who has heard enough says why at the end.
    for (const Request& request : requests) {
      if (!writer->Write(request)) break;
    }
    writer->WritesDone();
    return Accept(writer->Finish());
  }

  // The same for requests that do not fit into memory together. `next` fills in one, or returns
  // false at the end. Its error cancels the call, and is printed.
  template <typename Stub, typename Request, typename Response, typename Next>
  bool SendEach(Taking<Stub, Request, Response> method, Next next, Response* response) {
    if (!Connect()) return false;
    grpc::ClientContext context;
    context.set_deadline(deadline_);
    context.AddMetadata("holdfast-actor", Actor());
    Stub stub(channel_);
    const std::unique_ptr<grpc::ClientWriter<Request>> writer = (stub.*method)(&context, response);
    absl::StatusOr<bool> more = true;
    for (Request request; (more = next(&request)).value_or(false); request.Clear()) {
      if (!writer->Write(request)) break;
    }
    if (more.ok()) {
      writer->WritesDone();
    } else {
      context.TryCancel();
    }
    const grpc::Status status = writer->Finish();
    return Check(more.status()) && Accept(status);
  }

  // The same for who decides what a failure means: nothing is printed, and the exit code stays.
  template <typename Stub, typename Request, typename Response>
  grpc::Status Ask(Method<Stub, Request, Response> method, const Request& request,
                   Response* response) {
    quiet_ = true;
    const bool connected = Connect();
    quiet_ = false;
    if (!connected) return {grpc::StatusCode::UNAVAILABLE, "no connection could be made"};
    grpc::ClientContext context;
    context.set_deadline(deadline_);
    context.AddMetadata("holdfast-actor", Actor());
    Stub stub(channel_);
    return (stub.*method)(&context, request, response);
  }

  // Somebody answers on the socket.
  bool NodeAnswers() const { return SocketProblem().empty(); }

  // There is no socket, or nobody listens on it. Not so if access to it is denied.
  bool NoNodeRuns() const;
  // The user chose a node with --socket, HOLDFAST_SOCKET, --address or a context.
  bool node_is_named() const { return node_is_named_; }

  // For a verb that takes long: what it has instead of the common --timeout.
  void AllowSeconds(double seconds);
  // Before each page of a command whose time grows with the queue. A --timeout that the user gave
  // still limits the whole command.
  void RenewDefaultTimeout() {
    if (!options_.timeout_is_given) AllowSeconds(options_.timeout_seconds);
  }
  bool TimeIsUp() const { return std::chrono::system_clock::now() >= deadline_; }
  // The next call connects anew: the node was restarted.
  void Disconnect() { channel_.reset(); }

  // Says so if a node on this machine runs another version than the one that is installed, ours.
  void NoteVersion(std::string_view running);

  // The members' host names. Empty before the first call, and if the node does not answer at once.
  const MemberNames& Names();

  // On which nodes a change holds already; for people.
  void TellWhere();
  // For a command that turns out to change nothing.
  void OmitWhere() { told_where_ = true; }

  // Of a list, which is shown all the same: one note for all groups with the same reason.
  void NoteLate(const google::protobuf::RepeatedPtrField<admin::LateGroup>& late);

  // Of a verb, which left these groups alone.
  void FailLate(const google::protobuf::RepeatedPtrField<admin::LateGroup>& late);

  // Somebody reads it at once: long texts are cut there, and nowhere else.
  bool to_terminal() const;
  // Standard input is a terminal, so that a question can be answered.
  bool from_terminal() const;
  // For a command whose input is standard input: in() is the controlling terminal from now on.
  // False if there is none.
  bool ReadFromTerminal();

  // The message as JSON, one line.
  void PrintJson(const google::protobuf::Message& message);
  // A secret value: typed twice without being shown where a person types, else all of the standard
  // input but the line's end. False when it failed, as with Call().
  bool ReadSecret(std::string_view prompt, std::string* value);
  // "holdfast: text" on the error stream, and exit code 1.
  void Fail(std::string_view text);
  // Exit code 4.
  void ReportDifference() { exit_code_ = kDifferent; }
  // Whether `status` is OK; otherwise Fail() with its message.
  bool Check(const absl::Status& status) {
    if (!status.ok()) Fail(Message(status));
    return status.ok();
  }

  // A file of at most 1 MiB, "-" for standard input. False when it failed, as with Call().
  bool ReadBytes(const std::string& path, std::string* bytes);
  // The same, as text in UTF-8. kConfiguration is normalized by ReadWrittenText().
  bool ReadFile(const std::string& path, SavedFormat saved_as, std::string* text);
  bool ReadPem(const std::string& path, std::string* text) {
    return ReadFile(path, SavedFormat::kPem, text);
  }

 private:
  bool Connect();
  bool ConnectToContext(admin::AdminBundle context);
  // Why the socket cannot be connected to; empty when it can.
  std::string SocketProblem() const;
  bool Accept(const grpc::Status& status);
  // As the asked node sees it; nothing if it does not answer at once.
  std::optional<admin::ClusterStatusResponse> AskCluster();
  bool Unreachable(std::string_view why);
  static std::string Actor();

  const Streams streams_;
  std::shared_ptr<std::istream> terminal_;
  GlobalOptions options_;
  std::function<void()> action_;
  std::chrono::system_clock::time_point deadline_;
  std::shared_ptr<grpc::Channel> channel_;
  std::string connected_address_;
  std::optional<MemberNames> names_;
  int exit_code_ = kDone;
  bool quiet_ = false;  // Ask() connects.
  bool told_where_ = false;
  bool node_is_named_ = false;
  bool uses_current_context_ = false;
};

}  // namespace holdfast::cli
