#include "ops/sendmail/submit_target.h"

#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/text_format.h>

#include <charconv>
#include <optional>

#include "base/ascii.h"
#include "base/text.h"
#include "base/written_text.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/sendmail.pb.h"

namespace holdfast::sendmail {
namespace {

constexpr std::string_view kFile = "/etc/holdfast/sendmail.conf";

absl::Status Mistake(int line, int column, std::string_view what) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, "{}:{}:{}: {}", kFile, line, column, what);
}

// Keeps the first parse error.
class Errors final : public google::protobuf::io::ErrorCollector {
 public:
  void AddError(int line, int column, const std::string& message) override {
    if (first.ok()) first = Mistake(line + 1, column + 1, message);
  }

  absl::Status first;
};

std::optional<uint16_t> PortOf(std::string_view text) {
  uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  if (error != std::errc() || end != text.data() + text.size() || port == 0) return std::nullopt;
  return port;
}

// Parses "host", "host:port", "[address]:port", or a bare IPv6 address.
std::optional<NodeAddress> ReadAddress(std::string_view text) {
  text = Trimmed(text);
  NodeAddress address;
  std::string_view port;
  const size_t bracket = text.find(']');
  const size_t colon = text.find(':');
  if (text.starts_with('[') && bracket != std::string_view::npos) {
    address.host = text.substr(1, bracket - 1);
    port = text.substr(bracket + 1);
  } else if (colon != std::string_view::npos && text.rfind(':') == colon) {
    address.host = text.substr(0, colon);
    port = text.substr(colon);
  } else {
    address.host = text;
  }
  const bool odd = address.host.find_first_of(" \t/@[]") != std::string::npos;
  if (address.host.empty() || odd) return std::nullopt;
  if (port.empty()) return address;
  const std::optional<uint16_t> number =
      port.front() == ':' ? PortOf(port.substr(1)) : std::nullopt;
  if (!number) return std::nullopt;
  address.port = *number;
  return address;
}

absl::StatusOr<Settings> ReadSettings(std::string_view text) {
  const WrittenText written = ReadWrittenText(text);
  if (!written.problems.empty()) {
    const WrittenProblem& first = written.problems.front();
    return Mistake(first.line, first.column, first.text);
  }
  Errors errors;
  google::protobuf::TextFormat::Parser parser;
  parser.RecordErrorsTo(&errors);
  Settings settings;
  if (!parser.ParseFromString(written.text, &settings)) return errors.first;
  return settings;
}

absl::Status ReadNodes(const Settings& settings, SubmitTarget& target) {
  for (const std::string& node : settings.node()) {
    const std::optional<NodeAddress> address = ReadAddress(node);
    if (!address) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "{}: node: `{}` is invalid: expected \"host\" or \"host:port\"", kFile,
                        node);
    }
    target.nodes.push_back(*address);
  }
  target.user = settings.user();
  target.password = settings.password();
  if (target.user.empty() == target.password.empty()) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "{}: `user` and `password` must be set together", kFile);
}

}  // namespace

std::string NameOf(const SubmitTarget& target) {
  if (target.nodes.empty()) return "nowhere";
  return format("{}:{}", target.nodes.front().host, target.nodes.front().port);
}

SubmitTarget ReadSubmitTarget(std::string_view settings, std::string_view node_file) {
  SubmitTarget target;
  absl::StatusOr<cli::NodeFacts> here = cli::NodeFacts();
  here->port = "25";
  if (!Trimmed(node_file).empty()) here = cli::FactsOf(node_file);
  if (here.ok()) target.hostname = here->hostname;
  const absl::StatusOr<Settings> read = ReadSettings(settings);
  absl::Status mistake = read.status();
  if (read.ok() && !read->node().empty()) {
    target.is_here = false;
    mistake = ReadNodes(*read, target);
  } else if (read.ok()) {
    mistake = here.status();
    const std::optional<uint16_t> port = here.ok() ? PortOf(here->port) : std::nullopt;
    if (port) target.nodes.push_back({here->address, *port});
  }
  if (mistake.ok()) return target;
  target.nodes.clear();
  target.mistake = Message(mistake);
  return target;
}

}  // namespace holdfast::sendmail
