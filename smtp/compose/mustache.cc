#include "smtp/compose/mustache.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/utf8.h"
#include "smtp/compose/header_writer.h"
#include "smtp/compose/wire.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kNotFound = std::string_view::npos;

absl::Status ErrorInLine(uint32_t line, std::string_view reason) {
  return absl::InvalidArgumentError(format("line {}: {}", line, reason));
}

uint32_t CountLineEnds(std::string_view text) {
  return static_cast<uint32_t>(std::count(text.begin(), text.end(), '\n'));
}

bool IsSectionOp(Instruction::Op op) {
  return op == Instruction::kSection || op == Instruction::kInverted ||
         op == Instruction::kUrlSection;
}

bool IsVariableName(std::string_view name) {
  if (name == ".") return true;
  return !name.empty() && name.size() <= kVariableNameBytesMax && name.front() != '.' &&
         name.back() != '.' && name.find("..") == kNotFound &&
         name.find_first_of("{}\r\n") == kNotFound;
}

class MustacheCompiler {
 public:
  MustacheCompiler(std::string_view source, const MustacheOptions& options)
      : source_(source), options_(options) {}

  absl::StatusOr<Program> Compile() {
    for (size_t tags = 1;; ++tags) {
      const size_t open = source_.find("{{", at_);
      if (open == kNotFound) break;
      if (tags > kTagsMax) return Error(format("the text has more than {} tags", kTagsMax));
      HOLDFAST_RETURN_IF_ERROR(TakeTag(open));
    }
    AddLiteral(source_.substr(at_));
    if (open_.empty()) return std::move(program_);
    const Instruction& section = program_[open_.back()];
    return ErrorInLine(section.line, format("the section {} is not closed; add {{{{/{}}}}}",
                                            Excerpt(section.text), section.text));
  }

 private:
  absl::Status Error(std::string_view reason) const { return ErrorInLine(line_, reason); }

  void AddLiteral(std::string_view text) {
    if (!text.empty()) program_.push_back({Instruction::kLiteral, line_, 0, std::string(text)});
  }

  // A section or comment tag that is alone on its line takes the line with it.
  void WidenIfStandalone(size_t& begin, size_t& end) const {
    size_t left = begin;
    while (left > at_ && IsBlank(source_[left - 1])) --left;
    if (left > 0 && source_[left - 1] != '\n') return;
    size_t right = end;
    while (right < source_.size() && IsBlank(source_[right])) ++right;
    if (source_.substr(right).starts_with("\r\n")) ++right;
    if (right < source_.size() && source_[right++] != '\n') return;
    begin = left;
    end = right;
  }

  absl::Status TakeTag(size_t open) {
    const char sigil = open + 2 < source_.size() ? source_[open + 2] : ' ';
    const std::string_view closer = sigil == '{' ? "}}}" : "}}";
    const size_t close = source_.find(closer, open + 2);
    size_t begin = open;
    size_t end = close == kNotFound ? source_.size() : close + closer.size();
    if (std::string_view("#^/!").find(sigil) != kNotFound) WidenIfStandalone(begin, end);
    AddLiteral(source_.substr(at_, begin - at_));
    line_ += CountLineEnds(source_.substr(at_, begin - at_));
    if (close == kNotFound) return Error(format("a tag is not closed; add {}", closer));
    HOLDFAST_RETURN_IF_ERROR(AddTag(sigil, source_.substr(open + 2, close - open - 2)));
    line_ += CountLineEnds(source_.substr(begin, end - begin));
    at_ = end;
    return absl::OkStatus();
  }

  absl::Status AddTag(char sigil, std::string_view content) {
    if (sigil == '!') return absl::OkStatus();
    if (std::string_view("#^/&{").find(sigil) != kNotFound) content.remove_prefix(1);
    const std::string_view name = Trimmed(content);
    if (name.starts_with('>') || name.starts_with('<') || name.starts_with('$')) {
      return Error("partials and inheritance are not supported; put the text into the template");
    }
    if (name.starts_with('=')) return Error("delimiters other than {{ and }} are not supported");
    if (!IsVariableName(name)) return Error(format("{} is not a variable name", Excerpt(name)));
    if (sigil == '/') return CloseSection(name);
    Instruction::Op op = Instruction::kEscaped;
    if (sigil == '#') op = name == "url" ? Instruction::kUrlSection : Instruction::kSection;
    if (sigil == '^') op = Instruction::kInverted;
    if (sigil == '&' || sigil == '{') op = Instruction::kUnescaped;
    if (op == Instruction::kUnescaped && options_.html && !options_.allow_raw_html) {
      return Error(
          format("{} would be inserted without escaping; use two braces, or set "
                 "allow_raw_html if the values are trusted HTML",
                 Excerpt(name)));
    }
    if (IsSectionOp(op)) open_.push_back(program_.size());
    if (open_.size() > kSectionDepthMax) {
      return Error(format("sections are nested more than {} deep", kSectionDepthMax));
    }
    program_.push_back({op, line_, 0, std::string(name)});
    return absl::OkStatus();
  }

  absl::Status CloseSection(std::string_view name) {
    if (open_.empty()) return Error(format("the section {} was never opened", Excerpt(name)));
    Instruction& section = program_[open_.back()];
    if (section.text != name) {
      return Error(format("{} is closed here, but the open section is {} from line {}",
                          Excerpt(name), Excerpt(section.text), section.line));
    }
    section.end = static_cast<uint32_t>(program_.size());
    open_.pop_back();
    return absl::OkStatus();
  }

  const std::string_view source_;
  const MustacheOptions options_;
  size_t at_ = 0;  // The source before this is compiled.
  uint32_t line_ = 1;
  Program program_;
  std::vector<size_t> open_;  // The instructions of unclosed sections.
};

bool IsTrue(const Value& value) {
  if (value.kind == ValueKind::kNumber) {
    return value.bytes.find_first_of("123456789") < value.bytes.find_first_of("eE");
  }
  if (value.kind == ValueKind::kText || value.kind == ValueKind::kList) return !value.bytes.empty();
  return value.kind == ValueKind::kTrue || value.kind == ValueKind::kObject;
}

std::string_view HtmlEntity(char c) {
  switch (c) {
    case '&':
      return "&amp;";
    case '<':
      return "&lt;";
    case '>':
      return "&gt;";
    case '"':
      return "&quot;";
    case '\'':
      return "&#39;";
    default:
      return "";
  }
}

// RFC 3986 2.3.
bool IsUnreserved(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '.' || c == '_' ||
         c == '~';
}

}  // namespace

absl::StatusOr<Program> CompileMustache(std::string_view source, const MustacheOptions& options) {
  return MustacheCompiler(source, options).Compile();
}

absl::StatusOr<Program> CompilePlaceholders(std::string_view source,
                                            const std::vector<std::string>& placeholders,
                                            const std::vector<std::string>& unsubscribe) {
  std::map<std::string_view, bool> is_unsubscribe;
  for (const std::string& one : unsubscribe) is_unsubscribe[one] = true;
  for (const std::string& one : placeholders) is_unsubscribe[one] = false;
  is_unsubscribe.erase("");
  std::array<bool, 256> may_begin = {};
  for (const auto& entry : is_unsubscribe) {
    may_begin[static_cast<unsigned char>(entry.first.front())] = true;
  }
  Program program;
  uint32_t line = 1;
  size_t done = 0;
  size_t tags = 0;
  for (size_t at = 0; at < source.size(); ++at) {
    if (at < done || !may_begin[static_cast<unsigned char>(source[at])]) continue;
    // The longest prefix of `rest` in the map is its predecessor, or a prefix of what both share.
    std::string_view rest = source.substr(at);
    auto match = is_unsubscribe.upper_bound(rest);
    while (match != is_unsubscribe.begin() && !rest.starts_with(std::prev(match)->first)) {
      const std::string_view other = std::prev(match)->first;
      const auto differs = std::mismatch(rest.begin(), rest.end(), other.begin(), other.end());
      rest = rest.substr(0, static_cast<size_t>(differs.first - rest.begin()));
      match = is_unsubscribe.upper_bound(rest);
    }
    if (match == is_unsubscribe.begin()) continue;
    --match;
    const std::string_view before = source.substr(done, at - done);
    if (!before.empty()) program.push_back({Instruction::kLiteral, line, 0, std::string(before)});
    line += CountLineEnds(before);
    if (++tags > kTagsMax) {
      return ErrorInLine(line, format("the text has more than {} placeholders", kTagsMax));
    }
    program.push_back({match->second ? Instruction::kEscaped : Instruction::kPlaceholder, line, 0,
                       std::string(match->second ? kUnsubscribeVariable : match->first)});
    done = at + match->first.size();
  }
  if (done < source.size()) {
    program.push_back({Instruction::kLiteral, line, 0, std::string(source.substr(done))});
  }
  return program;
}

bool IsConstant(const Program& program) {
  return std::all_of(program.begin(), program.end(),
                     [](const Instruction& one) { return one.op == Instruction::kLiteral; });
}

void SerializeProgram(const Program& program, std::string& out) {
  wire::PutNumber(out, program.size());
  for (const Instruction& one : program) {
    wire::PutNumber(out, one.op);
    wire::PutNumber(out, one.line);
    wire::PutNumber(out, one.end);
    wire::PutString(out, one.text);
  }
}

std::optional<Program> TakeProgram(std::string_view& bytes) {
  const std::optional<uint32_t> count = wire::TakeNumber(bytes);
  if (!count || *count > 2 * kTagsMax + 1) return std::nullopt;
  Program program;
  std::vector<uint32_t> ends = {*count};  // Of the program and of the open sections.
  for (uint32_t at = 0; at < *count; ++at) {
    const std::optional<uint32_t> op = wire::TakeNumber(bytes);
    const std::optional<uint32_t> line = wire::TakeNumber(bytes);
    const std::optional<uint32_t> end = wire::TakeNumber(bytes);
    const std::optional<std::string_view> text = wire::TakeString(bytes);
    if (!op || !line || !end || !text || *op > Instruction::kLast) return std::nullopt;
    program.push_back({static_cast<Instruction::Op>(*op), *line, *end, std::string(*text)});
    while (ends.back() == at) ends.pop_back();
    if (!IsSectionOp(program.back().op)) continue;
    if (*end <= at || *end > ends.back() || ends.size() > kSectionDepthMax) return std::nullopt;
    ends.push_back(*end);
  }
  return program;
}

// --- Evaluator ---

absl::Status Evaluator::Run(const Program& program, bool html, size_t bytes_max, std::string* out) {
  program_ = &program;
  html_ = html;
  bytes_max_ = bytes_max;
  bytes_ = 0;
  out_ = out;
  RunRange(0, program.size(), /*in_url=*/false);
  return std::exchange(error_, absl::OkStatus());
}

bool Evaluator::RunRange(size_t begin, size_t end, bool in_url) {
  for (size_t at = begin; at < end;) {
    const Instruction& one = (*program_)[at];
    if (!Step(one)) return false;
    if (IsSectionOp(one.op)) {
      if (!RunSection(at, in_url)) return false;
      at = one.end;
      continue;
    }
    Escape escape = html_ && one.op == Instruction::kEscaped ? Escape::kHtml : Escape::kNone;
    if (in_url) escape = Escape::kUrl;
    const bool literal = one.op == Instruction::kLiteral;
    if (!(literal ? Put(one, one.text) : PutVariable(one, escape))) return false;
    ++at;
  }
  return true;
}

bool Evaluator::RunSection(size_t at, bool in_url) {
  const Instruction& section = (*program_)[at];
  if (section.op == Instruction::kUrlSection) return RunRange(at + 1, section.end, /*in_url=*/true);
  const Value value = Find(section.text).value_or(Value());
  const bool inverted = section.op == Instruction::kInverted;
  if (IsTrue(value) == inverted) return true;
  if (inverted || value.kind == ValueKind::kTrue) return RunRange(at + 1, section.end, in_url);
  if (value.kind != ValueKind::kList) return RunWithScope(at, value, in_url);
  std::string_view items = value.bytes;
  while (const std::optional<Value> item = TakeValue(items)) {
    if (!Step(section) || !RunWithScope(at, *item, in_url)) return false;
  }
  return true;
}

bool Evaluator::RunWithScope(size_t at, const Value& scope, bool in_url) {
  scopes_.push_back(scope);
  const bool go_on = RunRange(at + 1, (*program_)[at].end, in_url);
  scopes_.pop_back();
  return go_on;
}

bool Evaluator::PutVariable(const Instruction& tag, Escape escape) {
  const bool placeholder = tag.op == Instruction::kPlaceholder;
  const std::optional<Value> value = placeholder ? FindInScopes(tag.text) : Find(tag.text);
  if (!value) {
    if (placeholder) return Put(tag, tag.text);
    if (!error_.ok()) return true;
    Fail(tag, tag.text == kUnsubscribeVariable
                  ? "there is no unsubscribe URL; set unsubscribe_url in the stream's policy"
                  : format("the variable {} is missing; give it a value, which may be empty",
                           Excerpt(tag.text)));
    return true;
  }
  switch (value->kind) {
    case ValueKind::kNull:
      return true;
    case ValueKind::kFalse:
      return Put(tag, "false");
    case ValueKind::kTrue:
      return Put(tag, "true");
    case ValueKind::kText:
    case ValueKind::kNumber:
      if (IsUtf8(value->bytes)) return PutEscaped(tag, value->bytes, escape);
      return Fail(tag, format("the value of {} is not UTF-8", Excerpt(tag.text)));
    case ValueKind::kList:
    case ValueKind::kObject:
      break;
  }
  return Fail(
      tag, format("{} is a list or an object, which only a section can show", Excerpt(tag.text)));
}

bool Evaluator::PutEscaped(const Instruction& tag, std::string_view text, Escape escape) {
  size_t done = 0;
  for (size_t at = 0; escape != Escape::kNone && at < text.size(); ++at) {
    const std::array<char, 3> percent = HexEscape('%', text[at]);
    std::string_view replacement;
    if (escape == Escape::kHtml) {
      replacement = HtmlEntity(text[at]);
    } else if (!IsUnreserved(text[at])) {
      replacement = {percent.data(), percent.size()};
    }
    if (replacement.empty()) continue;
    if (!Put(tag, text.substr(done, at - done)) || !Put(tag, replacement)) return false;
    done = at + 1;
  }
  return Put(tag, text.substr(done));
}

bool Evaluator::Put(const Instruction& tag, std::string_view text) {
  bytes_ += text.size();
  if (bytes_ > bytes_max_) {
    return Fail(tag, format("the text expands to more than {} KiB", bytes_max_ / 1024));
  }
  if (out_ != nullptr) out_->append(text);
  return true;
}

bool Evaluator::Step(const Instruction& tag) {
  if (++steps_ <= kEvaluationStepsMax) return true;
  return Fail(tag, format("the message takes more than {} steps to render; use shorter lists or "
                          "fewer nested sections",
                          kEvaluationStepsMax));
}

bool Evaluator::Fail(const Instruction& tag, std::string_view reason) {
  if (error_.ok()) error_ = ErrorInLine(tag.line, reason);
  return false;
}

std::optional<Value> Evaluator::Find(std::string_view dotted_name) {
  if (dotted_name == ".") return scopes_.empty() ? Value() : scopes_.back();
  size_t dot = dotted_name.find('.');
  std::optional<Value> value = FindInScopes(dotted_name.substr(0, dot));
  while (value && dot != kNotFound) {
    dotted_name.remove_prefix(dot + 1);
    dot = dotted_name.find('.');
    value = FindIn(*value, dotted_name.substr(0, dot));
  }
  return value;
}

std::optional<Value> Evaluator::FindInScopes(std::string_view name) {
  for (size_t scope = scopes_.size(); scope-- > 0;) {
    if (const std::optional<Value> value = FindIn(scopes_[scope], name)) return value;
  }
  return std::nullopt;
}

std::optional<Value> Evaluator::FindIn(const Value& object, std::string_view name) {
  if (object.kind != ValueKind::kObject) return std::nullopt;
  std::string_view members = object.bytes;
  while (const std::optional<Member> member = TakeMember(members)) {
    ++steps_;
    if (member->name == name) return member->value;
  }
  return std::nullopt;
}

}  // namespace holdfast::smtp
