#include "ops/cli/apply/cluster_file.h"

#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/ranges.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/text_format.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "base/written_text.h"
#include "node/config/config_values.h"
#include "node/config/setting_hints.h"
#include "ops/cli/apply/entry_checks.h"
#include "ops/cli/formats/size_units.h"

namespace holdfast::cli {
namespace {

using google::protobuf::TextFormat;

std::string Blanked(std::string text) {
  std::ranges::replace_if(text, [](char c) { return c != '\n'; }, ' ');
  return text;
}

// Overwrites the inside of the policy block with blanks, and returns it at its place.
std::string CutPolicy(std::string& text) {
  std::string_view name;
  size_t begin = 0;
  int depth = 0;
  for (size_t at = 0; at < text.size();) {
    const std::string_view rest = std::string_view(text).substr(at);
    const std::string_view token = rest.substr(0, TokenLength(rest));
    if (depth == 0 && absl::ascii_isalpha(token.front())) name = token;
    if ((token == "{" || token == "<") && depth++ == 0) begin = at + 1;
    if ((token == "}" || token == ">") && --depth == 0 && name == "policy") {
      const std::string policy = text.substr(begin, at - begin);
      text.replace(begin, policy.size(), Blanked(policy));
      return Blanked(text.substr(0, begin)) + policy;
    }
    at += token.size();
  }
  return "";
}

std::string UnknownFieldText(const google::protobuf::Descriptor& type, const std::string& name) {
  const std::string problem = format("no field `{}` in {}", name, type.name());
  if (&type == config::ClusterFile::descriptor() &&
      config::Policy::descriptor()->FindFieldByName(name) != nullptr) {
    return problem + "; put it into `policy { }`, or use `holdfast policy apply` for a policy file";
  }
  return format("{}; {}", problem, node::UnknownFieldHint(type, name));
}

// Omits the token that protobuf quotes, which may be a password.
std::string SyntaxErrorText(const std::string& message) {
  if (const std::optional<std::string> hint = node::SyntaxHint(message)) return *hint;
  const std::vector<std::string> parts = absl::StrSplit(message, '"');
  if (parts.size() == 5 && parts[2] == " has no field named ") {
    const auto* const pool = google::protobuf::DescriptorPool::generated_pool();
    return UnknownFieldText(*pool->FindMessageTypeByName(parts[1]), parts[3]);
  }
  if (message.ends_with("got: ") || message.ends_with("found \"\".")) {
    return "the file ends too early; it is truncated, or a `}` is missing";
  }
  if (message.starts_with("Expected \"{\"")) {
    return R"(expected a block; a secret is given as { file: "PATH" } or { env: "NAME" })";
  }
  if (message.starts_with("Expected string")) return "expected a quoted string";
  return message.substr(0, std::min(message.find(", got"), message.find(", found")));
}

}  // namespace

class ClusterFile::Parser final : public google::protobuf::io::ErrorCollector {
 public:
  explicit Parser(ClusterFile& file) : file_(file) {}

  void Parse(const std::string& text) {
    TextFormat::Parser parser;
    TextFormat::ParseInfoTree tree;
    parser.RecordErrorsTo(this);
    parser.WriteLocationsTo(&tree);
    if (!parser.ParseFromString(text, &file_.content_)) return;
    RecordPlaces(file_.content_, tree);
    const auto end = file_.At(file_.content_, "complete", "`complete` must be the last field");
    if (file_.content_.has_complete() && std::pair(end.line, end.column) < last_) {
      file_.problems_.push_back(end);
    }
  }

 private:
  // Later errors follow from the first.
  void AddError(int line, int column, const std::string& message) override {
    if (file_.problems_.empty()) {
      file_.problems_.push_back({line + 1, column + 1, SyntaxErrorText(message)});
    }
  }

  void RecordPlaces(const google::protobuf::Message& entry, const TextFormat::ParseInfoTree& tree) {
    const auto& reflection = *entry.GetReflection();
    std::vector<const google::protobuf::FieldDescriptor*> fields;
    reflection.ListFields(entry, &fields);
    for (const auto* const field : fields) {
      const bool is_list = field->is_repeated();
      node::ConfigProblem place;
      for (int i = 0; i < (is_list ? reflection.FieldSize(entry, field) : 1); ++i) {
        // The values of [a, b] share one place.
        if (const auto at = tree.GetLocation(field, is_list ? i : -1); at.line >= 0) {
          place = {at.line + 1, at.column + 1, format("{} is not valid UTF-8", field->name())};
        }
        last_ = std::max(last_, {place.line, place.column});
        file_.places_[{&entry, field->name()}].push_back(place);
        if (field->message_type() != nullptr) {
          const auto& nested = is_list ? reflection.GetRepeatedMessage(entry, field, i)
                                       : reflection.GetMessage(entry, field);
          file_.places_[{&nested, ""}] = {place};
          RecordPlaces(nested, *tree.GetTreeForNested(field, is_list ? i : -1));
        } else if (field->type() == field->TYPE_STRING &&
                   !IsUtf8(is_list ? reflection.GetRepeatedString(entry, field, i)
                                   : reflection.GetString(entry, field))) {
          file_.problems_.push_back(place);
        }
      }
    }
  }

  ClusterFile& file_;
  std::pair<int, int> last_;  // The line and column of the last field.
};

ClusterFile::ClusterFile(std::string_view bytes) {
  const WrittenText written = ReadWrittenText(bytes);
  for (const WrittenProblem& one : written.problems) {
    problems_.push_back({one.line, one.column, one.text});
  }
  if (!problems_.empty()) return;
  std::string text = ConvertSizeUnits(written.text);
  policy_in_place_ = CutPolicy(text);
  Parser(*this).Parse(text);
  if (problems_.empty()) problems_ = CheckEntries(*this, content_);
}

std::string ClusterFile::PolicyText() const {
  return absl::StrReplaceAll(ToAbsl(Trimmed(policy_in_place_)), {{"\n  ", "\n"}}) + "\n";
}

node::ConfigProblem ClusterFile::At(const google::protobuf::Message& entry,
                                    const std::string& field, std::string text, int index) const {
  auto found = places_.find({&entry, field});
  if (found == places_.end()) found = places_.find({&entry, ""});
  if (found == places_.end()) return {0, 0, std::move(text)};
  const node::ConfigProblem& place = found->second.at(static_cast<size_t>(index));
  return {place.line, place.column, std::move(text)};
}

bool IsClusterFile(std::string_view text) {
  for (int depth = 0; !text.empty();) {
    const std::string token(text.substr(0, TokenLength(text)));
    text.remove_prefix(token.size());
    if (token == "{" || token == "<") ++depth;
    if (token == "}" || token == ">") --depth;
    const bool in_cluster = config::ClusterFile::descriptor()->FindFieldByName(token) != nullptr;
    const bool in_policy = config::Policy::descriptor()->FindFieldByName(token) != nullptr;
    if (depth == 0 && in_cluster != in_policy) return in_cluster;
  }
  return false;
}

std::string ClusterFileText(config::ClusterFile content, std::string_view policy) {
  for (config::WebhookEntry& webhook : *content.mutable_webhooks()) webhook.clear_url();
  std::string text = "policy {\n";
  const std::vector<std::string> lines = absl::StrSplit(ToAbsl(Trimmed(policy)), '\n');
  for (const std::string& line : lines) text += line.empty() ? "\n" : format("  {}\n", line);
  TextFormat::Printer printer;
  printer.SetUseUtf8StringEscaping(true);
  std::string entries;
  printer.PrintToString(content, &entries);
  return format("{}}}\n{}complete: true  # Keep this line last.\n", text, entries);
}

}  // namespace holdfast::cli
