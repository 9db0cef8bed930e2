#include "smtp/compose/mustache.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/utf8.h"
#include "smtp/compose/header_writer.h"
#include "smtp/compose/template_dialect.h"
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
         op == Instruction::kUrlSection || op >= Instruction::kIf;
}

bool IsVariableName(std::string_view name) {
  if (name == ".") return true;
  return !name.empty() && name.size() <= kVariableNameBytesMax && name.front() != '.' &&
         name.back() != '.' && name.find("..") == kNotFound &&
         name.find_first_of("{}\r\n") == kNotFound;
}

bool IsHandlebarsPath(std::string_view path) {
  if (path.size() > kVariableNameBytesMax) return false;
  if (path.starts_with('@') && !SkipTagPrefix("@root.", path)) {
    return path == "@index" || path == "@key" || path == "@first" || path == "@last";
  }
  while (SkipTagPrefix("../", path)) continue;
  SkipTagPrefix("./", path);
  return IsVariableName(path);
}

class MustacheCompiler {
 public:
  MustacheCompiler(std::string_view source, const MustacheOptions& options)
      : source_(source), options_(options), handlebars_(IsHandlebarsSource(source)) {}

  absl::StatusOr<Program> Compile() {
    if (handlebars_) program_.push_back({Instruction::kHandlebars, 1, 0, ""});
    for (size_t open = 0; (open = source_.find("{{", at_)) != kNotFound;) {
      if (++tags_ > kTagsMax) return Error(format("the text has more than {} tags", kTagsMax));
      HOLDFAST_RETURN_IF_ERROR(TakeTag(open));
    }
    HOLDFAST_RETURN_IF_ERROR(AddLiteral(source_.substr(at_)));
    if (open_.empty()) return std::move(program_);
    const OpenSection& section = open_.back();
    return ErrorInLine(section.line, format("the section {} is not closed; add {{{{/{}}}}}",
                                            Excerpt(section.name), section.name));
  }

 private:
  struct OpenSection {
    std::string_view name;  // As the closing tag has it.
    uint32_t line = 0;
    size_t first_branch = 0;  // An index into `branches_`.
  };
  struct Tag {
    char sigil = ' ';
    std::string_view content;  // After the sigil, without blanks around it.
    std::string_view closer;
    size_t end = kNotFound;
    bool strips_left = false;
    bool strips_right = false;
  };
  static constexpr char kElseSigil = 'e';

  absl::Status Error(std::string_view reason) const { return ErrorInLine(line_, reason); }

  absl::Status AddLiteral(std::string_view text) {
    if (options_.placeholders != nullptr) {
      return options_.placeholders->Compile(text, line_, tags_, program_);
    }
    if (!text.empty()) program_.push_back({Instruction::kLiteral, line_, 0, std::string(text)});
    return absl::OkStatus();
  }

  // A section or comment tag that is alone on its line takes the line with it.
  void WidenIfStandalone(size_t& begin, size_t& end) const {
    size_t left = begin;
    while (left > 0 && IsBlank(source_[left - 1])) --left;
    if (left > 0 && source_[left - 1] != '\n') return;
    size_t right = end;
    while (right < source_.size() && IsBlank(source_[right])) ++right;
    if (source_.substr(right).starts_with("\r\n")) ++right;
    if (right < source_.size() && source_[right++] != '\n') return;
    begin = std::max(left, at_);
    end = right;
  }

  Tag ReadTag(size_t open) const {
    Tag tag;
    std::string_view rest = source_.substr(open + 2);
    tag.strips_left = handlebars_ && SkipTagPrefix("~", rest);
    if (rest.substr(0, 1).find_first_of("#^/!&{") == 0) {
      tag.sigil = rest.front();
      rest.remove_prefix(1);
    }
    tag.closer = tag.sigil == '{' ? "}}}" : "}}";
    if (handlebars_ && tag.sigil == '!' && rest.starts_with("--")) tag.closer = "--}}";
    const std::string_view before_braces = tag.closer.substr(0, tag.closer.size() - 2);
    for (size_t close = rest.find("}}"); close != kNotFound; close = rest.find("}}", close + 1)) {
      std::string_view content = rest.substr(0, close);
      tag.strips_right = handlebars_ && content.ends_with('~');
      if (tag.strips_right) content.remove_suffix(1);
      if (!content.ends_with(before_braces)) continue;
      tag.content = Trimmed(content.substr(0, content.size() - before_braces.size()));
      tag.end = source_.size() - rest.size() + close + 2;
      break;
    }
    const std::string_view word = FirstWordOfTag(tag.content);
    if (handlebars_ && (tag.sigil == '^' ? word.empty() : tag.sigil == ' ' && word == "else")) {
      tag.sigil = kElseSigil;
      tag.content = Trimmed(tag.content.substr(word.size()));
    }
    return tag;
  }

  void SkipTo(size_t end) {
    line_ += CountLineEnds(source_.substr(at_, end - at_));
    at_ = end;
  }

  absl::Status TakeTag(size_t open) {
    // In Handlebars, \{{ is text, and \\{{ is a backslash before a tag.
    const std::string_view before = source_.substr(at_, open - at_);
    size_t begin = handlebars_ && before.ends_with('\\') ? open - 1 : open;
    if (begin < open && !before.ends_with("\\\\")) {
      HOLDFAST_RETURN_IF_ERROR(AddLiteral(format("{}{{{{", source_.substr(at_, begin - at_))));
      SkipTo(open + 2);
      return absl::OkStatus();
    }
    const Tag tag = ReadTag(open);
    size_t end = std::min(tag.end, source_.size());
    if (std::string_view(" &{").find(tag.sigil) == kNotFound) WidenIfStandalone(begin, end);
    while (tag.strips_left && begin > at_ && IsBlankOrLineEnd(source_[begin - 1])) --begin;
    while (tag.strips_right && end < source_.size() && IsBlankOrLineEnd(source_[end])) ++end;
    HOLDFAST_RETURN_IF_ERROR(AddLiteral(source_.substr(at_, begin - at_)));
    SkipTo(open);
    if (tag.end == kNotFound) return Error(format("a tag is not closed; add {}", tag.closer));
    HOLDFAST_RETURN_IF_ERROR(AddTag(tag.sigil, tag.content));
    SkipTo(end);
    return absl::OkStatus();
  }

  absl::Status AddTag(char sigil, std::string_view name) {
    if (sigil == '!') return absl::OkStatus();
    if (sigil == kElseSigil) return AddElse(name);
    if (name.starts_with('>') || name.starts_with('<') || name.starts_with('$')) {
      return Error("partials and inheritance are not supported; put the text into the template");
    }
    if (name.starts_with('=')) return Error("delimiters other than {{ and }} are not supported");
    if (sigil == '/') return CloseSection(name);
    if (sigil == '#' || sigil == '^') return BeginSection(sigil, name);
    if (sigil == ' ') return Add(Instruction::kEscaped, name);
    if (!options_.html || options_.allow_raw_html) return Add(Instruction::kUnescaped, name);
    return Error(
        format("{} would be inserted without escaping; use two braces, or set "
               "allow_raw_html if the values are trusted HTML",
               Excerpt(name)));
  }

  absl::Status Add(Instruction::Op op, std::string_view name) {
    if (!(handlebars_ ? IsHandlebarsPath(name) : IsVariableName(name))) {
      return Error(format("{} is not a variable name", Excerpt(name)));
    }
    if (options_.placeholders != nullptr && FirstWordOfTag(name) != name &&
        FirstWordOfTag(name).find('[') == kNotFound) {
      return UnknownHelper(line_, name);
    }
    if (IsSectionOp(op)) branches_.push_back(program_.size());
    if (branches_.size() > kBranchDepthMax) {
      return Error(format("more than {} branches are open", kBranchDepthMax));
    }
    program_.push_back({op, line_, 0, std::string(name)});
    return absl::OkStatus();
  }

  absl::Status BeginSection(char sigil, std::string_view content) {
    const bool is_block = handlebars_ && sigil == '#' && BlockHelperOf(content);
    open_.push_back({is_block ? FirstWordOfTag(content) : content, line_, branches_.size()});
    if (open_.size() > kSectionDepthMax) {
      return Error(format("sections are nested more than {} deep", kSectionDepthMax));
    }
    if (is_block) return AddBlock(content);
    if (sigil == '^') return Add(Instruction::kInverted, content);
    const bool encodes = content == "url" && options_.placeholders == nullptr;
    return Add(encodes ? Instruction::kUrlSection : Instruction::kSection, content);
  }

  absl::Status AddBlock(std::string_view content) {
    const std::optional<Instruction::Op> op = BlockHelperOf(content);
    if (!op) return UnknownHelper(line_, content);
    const std::string_view helper = FirstWordOfTag(content);
    const std::string_view name = Trimmed(content.substr(helper.size()));
    // An expression would be taken for a missing variable, and so be false without an error.
    const bool is_bracketed = name.starts_with('[') && name.find(']') == name.size() - 1;
    if ((!is_bracketed && name.find_first_of(" \t()|=\"'<>!&") != kNotFound) || name == "true") {
      return Error(format("{} takes one variable, not {}; write a name with blanks as [First name]",
                          helper, Excerpt(name)));
    }
    return Add(*op, name);
  }

  static absl::Status UnknownHelper(uint32_t line, std::string_view content) {
    return ErrorInLine(line, format("the helper {} is not supported; use #if, #unless, #each or "
                                    "#with, and pass the result as a variable",
                                    Excerpt(FirstWordOfTag(content))));
  }

  absl::Status AddElse(std::string_view block) {
    if (open_.empty() || program_[branches_.back()].op == Instruction::kElse ||
        program_[branches_.back()].op == Instruction::kUrlSection) {
      return Error("{{else}} does not follow a condition");
    }
    EndBranch();
    HOLDFAST_RETURN_IF_ERROR(Add(Instruction::kElse, "else"));
    return block.empty() ? absl::OkStatus() : AddBlock(block);
  }

  void EndBranch() {
    program_[branches_.back()].end = static_cast<uint32_t>(program_.size());
    branches_.pop_back();
  }

  absl::Status CloseSection(std::string_view name) {
    if (open_.empty()) return Error(format("the section {} was never opened", Excerpt(name)));
    const OpenSection section = open_.back();
    if (section.name != name) {
      if (FirstWordOfTag(section.name) == name) return UnknownHelper(section.line, name);
      return Error(format("{} is closed here, but the open section is {} from line {}",
                          Excerpt(name), Excerpt(section.name), section.line));
    }
    while (branches_.size() > section.first_branch) EndBranch();
    open_.pop_back();
    return absl::OkStatus();
  }

  const std::string_view source_;
  const MustacheOptions options_;
  const bool handlebars_;
  size_t at_ = 0;  // The source before this is compiled.
  uint32_t line_ = 1;
  size_t tags_ = 0;
  Program program_;
  std::vector<OpenSection> open_;
  std::vector<size_t> branches_;  // The instructions whose `end` is not known yet.
};

// Removes "a" or "[a]", and the dot after it.
std::string_view TakePathSegment(std::string_view& path) {
  const size_t bracket = path.starts_with('[') ? path.find(']') : kNotFound;
  const std::string_view segment =
      path.substr(0, path.find('.', bracket == kNotFound ? 0 : bracket));
  path.remove_prefix(std::min(segment.size() + 1, path.size()));
  return bracket == kNotFound ? segment : segment.substr(1, bracket - 1);
}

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

Placeholders::Placeholders(const std::vector<std::string>& variables,
                           const std::vector<std::string>& unsubscribe) {
  for (const std::string& one : unsubscribe) is_unsubscribe_[one] = true;
  for (const std::string& one : variables) is_unsubscribe_[one] = false;
  is_unsubscribe_.erase("");
  for (const auto& entry : is_unsubscribe_) {
    may_begin_[static_cast<unsigned char>(entry.first.front())] = true;
  }
}

absl::Status Placeholders::Compile(std::string_view source, uint32_t line, size_t& tags,
                                   Program& program) const {
  size_t done = 0;
  for (size_t at = 0; at < source.size(); ++at) {
    if (at < done || !may_begin_[static_cast<unsigned char>(source[at])]) continue;
    // The longest prefix of `rest` in the map is its predecessor, or a prefix of what both share.
    std::string_view rest = source.substr(at);
    auto match = is_unsubscribe_.upper_bound(rest);
    while (match != is_unsubscribe_.begin() && !rest.starts_with(std::prev(match)->first)) {
      const std::string_view other = std::prev(match)->first;
      const auto differs = std::mismatch(rest.begin(), rest.end(), other.begin(), other.end());
      rest = rest.substr(0, static_cast<size_t>(differs.first - rest.begin()));
      match = is_unsubscribe_.upper_bound(rest);
    }
    if (match == is_unsubscribe_.begin()) continue;
    --match;
    const std::string_view before = source.substr(done, at - done);
    if (!before.empty()) program.push_back({Instruction::kLiteral, line, 0, std::string(before)});
    line += CountLineEnds(before);
    if (++tags > kTagsMax) {
      return ErrorInLine(line, format("the text has more than {} placeholders", kTagsMax));
    }
    const std::string_view root = IsHandlebars(program) ? "@root." : "";
    program.push_back({match->second ? Instruction::kEscaped : Instruction::kPlaceholder, line, 0,
                       match->second ? format("{}{}", root, kUnsubscribeVariable) : match->first});
    done = at + match->first.size();
  }
  if (done < source.size()) {
    program.push_back({Instruction::kLiteral, line, 0, std::string(source.substr(done))});
  }
  return absl::OkStatus();
}

absl::StatusOr<Program> CompilePlaceholders(std::string_view source,
                                            const Placeholders& placeholders) {
  Program program;
  size_t tags = 0;
  HOLDFAST_RETURN_IF_ERROR(placeholders.Compile(source, 1, tags, program));
  return program;
}

bool IsConstant(const Program& program) {
  return std::all_of(program.begin(), program.end(),
                     [](const Instruction& one) { return one.op == Instruction::kLiteral; });
}

bool IsHandlebars(const Program& program) {
  return !program.empty() && program.front().op == Instruction::kHandlebars;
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
  if (!count || *count > 3 * kTagsMax + 2) return std::nullopt;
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
    if (*end <= at || *end > ends.back() || ends.size() > kBranchDepthMax) return std::nullopt;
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
  RunRange(IsHandlebars(program) ? 1 : 0, program.size(), /*in_url=*/false);
  return std::exchange(error_, absl::OkStatus());
}

bool Evaluator::RunRange(size_t begin, size_t end, bool in_url) {
  bool ran = false;  // The last section.
  for (size_t at = begin; at < end;) {
    const Instruction& one = (*program_)[at];
    if (!Step(one)) return false;
    if (IsSectionOp(one.op)) {
      if (!RunSection(at, in_url, ran)) return false;
      at = one.end;
      continue;
    }
    const bool is_escaped = one.op == Instruction::kEscaped ||
                            (one.op == Instruction::kPlaceholder && options_.provider_dialect);
    Escape escape = html_ && is_escaped ? Escape::kHtml : Escape::kNone;
    if (in_url) escape = Escape::kUrl;
    const bool literal = one.op == Instruction::kLiteral;
    if (!(literal ? Put(one, one.text) : PutVariable(one, escape))) return false;
    ++at;
  }
  return true;
}

bool Evaluator::RunSection(size_t at, bool in_url, bool& ran) {
  const Instruction& section = (*program_)[at];
  const Instruction::Op op = section.op;
  if (op == Instruction::kUrlSection) return RunRange(at + 1, section.end, /*in_url=*/true);
  if (op == Instruction::kElse) return ran || RunRange(at + 1, section.end, in_url);
  const Value value = Find(section.text).value_or(Value());
  const bool is_list = value.kind == ValueKind::kList;
  if (op == Instruction::kEach || (op == Instruction::kSection && is_list)) {
    ran = (is_list || value.kind == ValueKind::kObject) && !value.bytes.empty();
    return !ran || RunLoop(at, value, in_url);
  }
  ran = IsTrue(value) != (op == Instruction::kInverted) ||
        (op == Instruction::kWith && value.kind == ValueKind::kNumber);
  if (!ran) return true;
  if (op == Instruction::kWith || (op == Instruction::kSection && value.kind != ValueKind::kTrue)) {
    return RunWithScope(at, value, nullptr, in_url);
  }
  return RunRange(at + 1, section.end, in_url);
}

bool Evaluator::RunLoop(size_t at, const Value& items, bool in_url) {
  std::string_view rest = items.bytes;
  for (Position position;; ++position.index) {
    std::optional<Value> item;
    if (items.kind == ValueKind::kList) {
      item = TakeValue(rest);
    } else if (const std::optional<Member> member = TakeMember(rest)) {
      item = member->value;
      position.key = member->name;
    }
    if (!item) return true;
    position.last = rest.empty();
    if (!Step((*program_)[at]) || !RunWithScope(at, *item, &position, in_url)) return false;
  }
}

bool Evaluator::RunWithScope(size_t at, const Value& scope, const Position* position, bool in_url) {
  const Instruction& section = (*program_)[at];
  Frame frame = frames_.empty() ? Frame() : frames_.back();
  frame.value = scope;
  frame.hides_outer = section.op != Instruction::kSection;
  if (position != nullptr) frame.position = *position;
  frames_.push_back(frame);
  const bool go_on = RunRange(at + 1, section.end, in_url);
  frames_.pop_back();
  return go_on;
}

void Evaluator::NoteMissing(const Instruction& tag) {
  std::string_view name = tag.text;
  while (SkipTagPrefix("../", name) || SkipTagPrefix("@root.", name)) continue;
  if (options_.provider_dialect && name != kUnsubscribeVariable) {
    // SendGrid's own tags. Without a value, the recipient would have no way to unsubscribe.
    if (name != "unsubscribe" && name != "unsubscribe_preferences") return;
    Fail(tag, format("{} has no value; write {{{{unsubscribe_url}}}} for the unsubscribe link",
                     Excerpt(name)));
  } else if (IsHandlebars(*program_) && FindInScopes(name, 0)) {
    Fail(tag, format("the variable {} is missing in this item; for the recipient's, write "
                     "{{{{@root.{}}}}}",
                     Excerpt(tag.text), name));
  } else if (name == kUnsubscribeVariable) {
    Fail(tag, options_.is_single_message
                  ? "only a mailing has an unsubscribe URL; give the variable a value"
                  : "there is no unsubscribe URL; set unsubscribe_url in the stream's policy");
  } else {
    Fail(tag, format("the variable {} is missing; give it a value, which may be empty",
                     Excerpt(tag.text)));
  }
}

bool Evaluator::PutVariable(const Instruction& tag, Escape escape) {
  const bool placeholder = tag.op == Instruction::kPlaceholder;
  const std::optional<Value> value = placeholder ? FindInScopes(tag.text, 0) : Find(tag.text);
  if (!value) {
    if (placeholder) return Put(tag, tag.text);
    if (error_.ok()) NoteMissing(tag);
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
    case ValueKind::kNumber: {
      if (!IsUtf8(value->bytes))
        return Fail(tag, format("the value of {} is not UTF-8", Excerpt(tag.text)));
      const size_t before = bytes_;
      const bool fits = PutEscaped(tag, value->bytes, escape);
      value_bytes_ += bytes_ - before;
      return fits;
    }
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
  if (IsHandlebars(*program_)) return FindPath(dotted_name);
  if (dotted_name == ".") return Current(frames_.size());
  size_t dot = dotted_name.find('.');
  std::optional<Value> value = FindInScopes(dotted_name.substr(0, dot), frames_.size());
  while (value && dot != kNotFound) {
    dotted_name.remove_prefix(dot + 1);
    dot = dotted_name.find('.');
    value = FindIn(*value, dotted_name.substr(0, dot));
  }
  return value;
}

std::optional<Value> Evaluator::FindPath(std::string_view path) {
  size_t depth = SkipTagPrefix("@root.", path) ? 0 : frames_.size();
  if (path.starts_with('@')) return FindPosition(path);
  while (SkipTagPrefix("../", path)) {
    if (depth-- == 0) return std::nullopt;
  }
  std::optional<Value> value = Current(depth);
  if (path == "." || path == "this") return value;
  const bool in_current = SkipTagPrefix("this.", path) || SkipTagPrefix("./", path);
  if (!in_current || depth == 0) value = FindInScopes(TakePathSegment(path), depth);
  while (value && !path.empty()) value = FindProperty(*value, TakePathSegment(path));
  return value;
}

std::optional<Value> Evaluator::FindPosition(std::string_view name) {
  if (frames_.empty() || !frames_.back().position) return std::nullopt;
  const Position& position = *frames_.back().position;
  if (name == "@key" && position.key) return Value{ValueKind::kText, *position.key};
  if (name == "@key" || name == "@index") return NumberValue(position.index);
  const bool flag = name == "@first" ? position.index == 0 : position.last;
  return Value{flag ? ValueKind::kTrue : ValueKind::kFalse, ""};
}

std::optional<Value> Evaluator::FindProperty(const Value& value, std::string_view name) {
  if (value.kind == ValueKind::kText && name == "length") {
    steps_ += value.bytes.size();
    const auto begins_character = [](char c) { return (c & 0xC0) != 0x80; };
    return NumberValue(static_cast<size_t>(std::ranges::count_if(value.bytes, begins_character)));
  }
  if (value.kind != ValueKind::kList) return FindIn(value, name);
  size_t wanted = kNotFound;
  if (name != "length" && !absl::SimpleAtoi(ToAbsl(name), &wanted)) return std::nullopt;
  size_t count = 0;
  std::string_view items = value.bytes;
  while (const std::optional<Value> item = TakeValue(items)) {
    ++steps_;
    if (count++ == wanted) return item;
  }
  if (name != "length") return std::nullopt;
  return NumberValue(count);
}

Value Evaluator::Current(size_t depth) const {
  if (depth > 0) return frames_[depth - 1].value;
  return scopes_.empty() ? Value() : scopes_.back();
}

Value Evaluator::NumberValue(size_t number) {
  return {ValueKind::kNumber, numbers_.try_emplace(number, format("{}", number)).first->second};
}

std::optional<Value> Evaluator::FindInScopes(std::string_view name, size_t depth) {
  while (depth-- > 0) {
    const Frame& frame = frames_[depth];
    if (frame.hides_outer) return FindProperty(frame.value, name);
    if (const std::optional<Value> value = FindIn(frame.value, name)) return value;
  }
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
