#include "smtp/compose/message_template.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/crc32c.h"
#include "base/utf8.h"
#include "smtp/compose/draft_expansion.h"
#include "smtp/compose/field_values.h"
#include "smtp/compose/header_writer.h"
#include "smtp/compose/mime_writer.h"
#include "smtp/compose/mustache.h"
#include "smtp/compose/variables.h"
#include "smtp/compose/wire.h"
#include "smtp/mime/address_fields.h"
#include "smtp/mime/trace_header.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {

struct MessageTemplate::Compiled {
  struct Field {
    std::string name;
    std::string member;  // Of the draft, for error messages.
    // Without programs, `constant` is the finished field. Otherwise an address field has a name
    // and an address for each entry, and any other field has its value.
    std::string constant;
    std::vector<Program> programs;
  };

  std::string from_address;
  std::string defaults;
  std::vector<Field> fields;
  // An empty program: the message has no such part.
  Program text;
  Program html;
  std::vector<EncodedPart> attachments;
  bool provider_dialect = false;

  // Derived from the members above.
  bool uses_unsubscribe_url = false;
  bool uses_handlebars = false;
  bool uses_engine = false;
  uint64_t estimated_bytes = 0;
  uint64_t attachment_bytes = 0;
  uint64_t instructions = 0;
};

namespace {

// Quoted-printable adds about a twelfth.
uint64_t EncodedTextBytes(uint64_t bytes) { return bytes + bytes / 12; }

using CompiledTemplate = MessageTemplate::Compiled;

// The version of the serialized form and of the renderer. A change that alters the bytes of any
// message needs a new one, and the old renderer stays for mail that is queued.
// Version 2 adds Handlebars, version 3 is the providers' dialect, and version 4 adds their engines.
// A template is stored with the lowest version that has what it uses.
constexpr uint32_t kHandlebarsVersion = 2;
constexpr uint32_t kProviderDialectVersion = 3;
constexpr uint32_t kRendererVersion = 4;
constexpr std::string_view kTemplateMagic = "HFT";

absl::Status DraftError(std::string_view member, std::string_view reason) {
  return absl::InvalidArgumentError(format("{}: {}", member, reason));
}

bool HasFieldNamed(const CompiledTemplate& compiled, std::string_view name) {
  return std::any_of(compiled.fields.begin(), compiled.fields.end(),
                     [name](const auto& field) { return EqualsIgnoreCase(field.name, name); });
}

// Computes the derived members.
void Summarize(CompiledTemplate& compiled) {
  const auto add = [&compiled](const Program& program) {
    compiled.instructions += program.size();
    compiled.uses_handlebars |= IsHandlebars(program);
    compiled.uses_engine |= EngineOf(program) != TemplateEngine::kNone;
    compiled.uses_unsubscribe_url |= !UnsubscribeTagOf(program).empty();
    for (const Instruction& one : program) {
      compiled.estimated_bytes += EncodedTextBytes(one.text.size());
    }
  };
  compiled.estimated_bytes = 512;
  add(compiled.text);
  add(compiled.html);
  for (const CompiledTemplate::Field& field : compiled.fields) {
    compiled.estimated_bytes += field.constant.size();
    for (const Program& program : field.programs) add(program);
  }
  for (const EncodedPart& part : compiled.attachments) {
    compiled.attachment_bytes += part.header.size();
    for (const auto& piece : part.pieces) compiled.attachment_bytes += piece->size();
  }
  compiled.estimated_bytes += compiled.attachment_bytes;
}

// --- compiling ---

class DraftCompiler {
 public:
  // `options` is null for a single message.
  explicit DraftCompiler(const TemplateOptions* options)
      : options_(options),
        placeholders_(options == nullptr ? Placeholders({}, {})
                                         : Placeholders(options->placeholders,
                                                        options->unsubscribe_placeholders)) {}

  absl::StatusOr<CompiledTemplate> Compile(const Draft& draft) {
    is_plain_ = draft.is_plain;
    HOLDFAST_RETURN_IF_ERROR(AddFrom(draft.from));
    HOLDFAST_RETURN_IF_ERROR(AddAddresses("To", "to", draft.to));
    HOLDFAST_RETURN_IF_ERROR(AddAddresses("Cc", "cc", draft.cc));
    HOLDFAST_RETURN_IF_ERROR(AddAddresses("Reply-To", "reply_to", draft.reply_to));
    HOLDFAST_RETURN_IF_ERROR(
        AddText("Subject", "subject", Decoded(draft.subject), /*is_plain=*/true));
    if (draft.headers.size() > kDraftFieldsMax) {
      return DraftError("headers", format("there are more than {} fields", kDraftFieldsMax));
    }
    for (const DraftField& field : draft.headers) HOLDFAST_RETURN_IF_ERROR(AddOwnField(field));
    if (draft.text.empty() && draft.html.empty() && draft.attachments.empty()) {
      return DraftError("text", "the message is empty; give it text, HTML or an attachment");
    }
    HOLDFAST_ASSIGN_OR_RETURN(compiled_.text, CompileText("text", draft.text));
    HOLDFAST_ASSIGN_OR_RETURN(compiled_.html, CompileText("html", draft.html));
    if (draft.attachments.size() > kDraftAttachmentsMax) {
      return DraftError("attachments", format("there are more than {}", kDraftAttachmentsMax));
    }
    for (const Attachment& attachment : draft.attachments) {
      absl::StatusOr<EncodedPart> part = EncodeAttachment(attachment);
      if (!part.ok()) {
        return absl::InvalidArgumentError(
            format("attachments/{}/{}", compiled_.attachments.size(), Message(part.status())));
      }
      compiled_.attachments.push_back(*std::move(part));
    }
    return std::move(compiled_);
  }

 private:
  absl::StatusOr<Program> CompileText(std::string_view member, std::string_view source) const {
    if (!IsUtf8(source)) return DraftError(member, "the text is not UTF-8");
    if (options_ == nullptr) return CompilePlaceholders(source, placeholders_);
    if (source.size() > kExpandedTextBytesMax) {
      return DraftError(member,
                        format("the text is longer than {} KiB", kExpandedTextBytesMax / 1024));
    }
    const MustacheOptions mustache{member == "html", options_->allow_raw_html,
                                   options_->provider_dialect ? &placeholders_ : nullptr,
                                   options_->engine};
    absl::StatusOr<Program> program = options_->mustache
                                          ? CompileMustache(source, mustache)
                                          : CompilePlaceholders(source, placeholders_);
    if (!program.ok()) return Annotate(program.status(), member);
    return program;
  }

  absl::StatusOr<Program> CompileValue(std::string_view member, std::string_view source) const {
    if (source.size() > kFieldValueBytesMax) {
      return DraftError(member, format("the value is over {} KiB", kFieldValueBytesMax / 1024));
    }
    HOLDFAST_RETURN_IF_ERROR(Annotate(CheckFieldText(source), member));
    return CompileText(member, source);
  }

  std::string Decoded(const std::string& text) const { return is_plain_ ? text : PlainText(text); }

  static std::string ConstantText(const Program& program) {
    std::string text;
    for (const Instruction& literal : program) text += literal.text;
    return text;
  }

  absl::Status AddFrom(const NamedAddress& from) {
    HOLDFAST_ASSIGN_OR_RETURN(const Program address, CompileValue("from", from.address));
    if (ConstantText(address) != from.address || !IsConstant(address)) {
      return DraftError("from", "the address cannot contain variables; only its name can");
    }
    HOLDFAST_RETURN_IF_ERROR(Annotate(HeaderMailbox(from.address).status(), "from"));
    compiled_.from_address = from.address;
    return AddAddresses("From", "from", {from});
  }

  absl::Status AddAddresses(std::string_view name, std::string_view member,
                            const std::vector<NamedAddress>& addresses) {
    if (addresses.empty()) return absl::OkStatus();
    if (addresses.size() > kDraftAddressesMax) {
      return DraftError(member, format("there are more than {} addresses", kDraftAddressesMax));
    }
    CompiledTemplate::Field field{std::string(name), std::string(member), "", {}};
    std::vector<NamedAddress> constants;
    for (const NamedAddress& one : addresses) {
      const std::string entry =
          addresses.size() == 1 ? field.member : format("{}/{}", member, constants.size());
      HOLDFAST_ASSIGN_OR_RETURN(Program display, CompileValue(entry, Decoded(one.name)));
      HOLDFAST_ASSIGN_OR_RETURN(Program address, CompileValue(entry, one.address));
      constants.push_back({ConstantText(display), ConstantText(address)});
      if (IsConstant(address)) {
        HOLDFAST_RETURN_IF_ERROR(Annotate(HeaderMailbox(constants.back().address).status(), entry));
      }
      field.programs.push_back(std::move(display));
      field.programs.push_back(std::move(address));
    }
    if (std::all_of(field.programs.begin(), field.programs.end(), IsConstant)) {
      field.programs.clear();
      HOLDFAST_RETURN_IF_ERROR(
          Annotate(AppendAddressField(name, constants, field.constant), member));
    }
    compiled_.fields.push_back(std::move(field));
    return absl::OkStatus();
  }

  absl::Status AddText(std::string_view name, std::string_view member, std::string_view value,
                       bool is_plain) {
    CompiledTemplate::Field field{std::string(name), std::string(member), "", {}};
    HOLDFAST_ASSIGN_OR_RETURN(Program program, CompileValue(member, value));
    if (IsConstant(program)) {
      const absl::StatusOr<std::string> repaired =
          RepairedValue(name, ConstantText(program), compiled_.from_address);
      if (!repaired.ok()) return Annotate(repaired.status(), member);
      HOLDFAST_RETURN_IF_ERROR(
          Annotate(AppendTextField(name, *repaired, !is_plain, field.constant), member));
      if (field.constant.empty()) return absl::OkStatus();
    } else {
      field.programs.push_back(std::move(program));
    }
    compiled_.fields.push_back(std::move(field));
    return absl::OkStatus();
  }

  absl::Status AddOwnField(const DraftField& field) {
    HOLDFAST_RETURN_IF_ERROR(Annotate(CheckFieldName(field.name), "headers"));
    if (IsBlindCopyField(field.name)) return absl::OkStatus();
    const std::string member = format("headers/{}", field.name);
    const std::string lower = ToLowerAscii(field.name);
    if (options_ != nullptr &&
        (lower == "to" || lower == "message-id" || lower.starts_with("x-holdfast-"))) {
      return DraftError(member, "a mailing cannot set this field; remove it");
    }
    const bool only_once =
        IsAddressField(lower) || lower == "subject" || lower == "date" || lower == "message-id";
    if (only_once && HasFieldNamed(compiled_, lower)) {
      return DraftError(member, "the message already has this field; remove one");
    }
    if (!IsAddressField(lower)) return AddText(field.name, member, field.value, field.is_plain);
    const absl::StatusOr<std::vector<NamedAddress>> addresses = ParseNamedAddresses(field.value);
    if (!addresses.ok()) return Annotate(addresses.status(), member);
    return AddAddresses(field.name, member, *addresses);
  }

  const TemplateOptions* const options_;
  const Placeholders placeholders_;
  bool is_plain_ = false;
  CompiledTemplate compiled_;
};

absl::Status CheckTemplateOptions(const TemplateOptions& options) {
  if (options.defaults.size() > kVariablesBytesMax) {
    return absl::InvalidArgumentError(
        format("the default values are larger than {} KiB", kVariablesBytesMax / 1024));
  }
  const auto is_long = [](const std::string& one) { return one.size() > kPlaceholderBytesMax; };
  for (const auto* list : {&options.placeholders, &options.unsubscribe_placeholders}) {
    if (list->size() > kPlaceholdersMax || std::any_of(list->begin(), list->end(), is_long)) {
      return absl::InvalidArgumentError(format("use at most {} placeholders of at most {} bytes",
                                               kPlaceholdersMax, kPlaceholderBytesMax));
    }
  }
  return absl::OkStatus();
}

// --- rendering ---

// One recipient's message.
class MessageRenderer {
 public:
  MessageRenderer(const CompiledTemplate& compiled, const TemplateRecipient& recipient)
      : compiled_(compiled),
        recipient_(recipient),
        evaluator_(ReadScopes(), {.provider_dialect = compiled.provider_dialect}) {}

  absl::StatusOr<uint64_t> Check() {
    if (recipient_.variables.size() > kVariablesBytesMax) {
      return absl::InvalidArgumentError(
          format("the variables are larger than {} KiB", kVariablesBytesMax / 1024));
    }
    for (const Member& own : own_fields_) {
      if (!ToLowerAscii(own.name).starts_with("x-holdfast-")) continue;
      return DraftError("headers", format("{} cannot be set for one recipient; set this option for "
                                          "the whole mailing",
                                          Excerpt(own.name)));
    }
    std::string header;
    HOLDFAST_RETURN_IF_ERROR(AppendFields(header));
    HOLDFAST_RETURN_IF_ERROR(Run("text", compiled_.text, kExpandedTextBytesMax, nullptr));
    const uint64_t text_bytes = evaluator_.bytes();
    HOLDFAST_RETURN_IF_ERROR(Run("html", compiled_.html, kExpandedTextBytesMax, nullptr));
    return header.size() + EncodedTextBytes(text_bytes + evaluator_.bytes()) +
           compiled_.attachment_bytes;
  }

  absl::StatusOr<std::string> RenderFields() {
    std::string header;
    HOLDFAST_RETURN_IF_ERROR(AppendFields(header));
    return header;
  }

  const Evaluator& evaluator() const { return evaluator_; }

  absl::StatusOr<RenderedMessage> Render(const MessageStamp& stamp, size_t text_bytes_max) {
    // Check() may have seen a shorter unsubscribe URL.
    limit_factor_ = 2;
    MessageParts parts;
    HOLDFAST_RETURN_IF_ERROR(AppendFields(parts.header));
    if (stamp.date && !HasFieldNamed(compiled_, "Date") && !HasOwnField("Date")) {
      parts.header += format("Date: {}\r\n", Rfc5322Date(*stamp.date));
    }
    if (!HasFieldNamed(compiled_, "Message-ID")) {
      HOLDFAST_RETURN_IF_ERROR(AppendTextField("Message-ID", stamp.message_id, true, parts.header));
    }
    if (!compiled_.text.empty()) {
      HOLDFAST_RETURN_IF_ERROR(Run("text", compiled_.text, text_bytes_max, &parts.text.emplace()));
    }
    if (!compiled_.html.empty()) {
      HOLDFAST_RETURN_IF_ERROR(Run("html", compiled_.html, text_bytes_max, &parts.html.emplace()));
    }
    if (recipient_.tracker.url_of && recipient_.tracker.wanted.any()) Track(parts);
    return WriteMessage(parts, compiled_.attachments, stamp.boundary_seed);
  }

 private:
  void Track(MessageParts& parts) const {
    UnsubscribeTargets unsubscribe = ListUnsubscribeTargets(parts.header);
    unsubscribe.merge(UnsubscribeTargetsIn(recipient_.variables));
    if (parts.text) parts.text = TrackedText(*parts.text, recipient_.tracker, unsubscribe);
    if (parts.html) parts.html = TrackedHtml(*parts.html, recipient_.tracker, unsubscribe);
  }

  // Also sets the members that are declared before `evaluator_`.
  std::vector<Value> ReadScopes() {
    std::string_view rest = recipient_.variables;
    const Value variables = TakeValue(rest).value_or(Value());
    while (const std::optional<Member> member = TakeMember(rest)) {
      if (member->name.empty()) {
        display_name_ = member->value.bytes;
      } else {
        own_fields_.push_back(*member);
      }
    }
    const NamedAddress to{std::string(display_name_), std::string(recipient_.address)};
    built_in_ = BuiltInVariables(&to, recipient_.unsubscribe_url, compiled_.provider_dialect);
    std::string_view defaults = compiled_.defaults;
    return {{ValueKind::kObject, built_in_}, TakeValue(defaults).value_or(Value()), variables};
  }

  absl::Status Run(std::string_view member, const Program& program, size_t bytes_max,
                   std::string* out) {
    return Annotate(evaluator_.Run(program, member == "html", bytes_max * limit_factor_, out),
                    member);
  }

  bool HasOwnField(std::string_view name) const {
    return std::any_of(own_fields_.begin(), own_fields_.end(),
                       [name](const Member& own) { return EqualsIgnoreCase(own.name, name); });
  }

  absl::Status AppendFields(std::string& out) {
    for (const CompiledTemplate::Field& field : compiled_.fields) {
      if (!HasOwnField(field.name)) HOLDFAST_RETURN_IF_ERROR(AppendField(field, out));
      if (field.name != "From" || HasOwnField("To") || HasFieldNamed(compiled_, "To")) continue;
      if (recipient_.address.empty()) out += "To: undisclosed-recipients:;\r\n";
      const NamedAddress to{std::string(display_name_), std::string(recipient_.address)};
      HOLDFAST_RETURN_IF_ERROR(Annotate(AppendAddressField("To", {to}, out), "to"));
    }
    if (own_fields_.size() > kDraftFieldsMax) {
      return DraftError("headers", format("there are more than {} fields", kDraftFieldsMax));
    }
    for (const Member& own : own_fields_) {
      HOLDFAST_RETURN_IF_ERROR(Annotate(CheckFieldName(own.name), "headers"));
      if (IsBlindCopyField(own.name)) continue;
      HOLDFAST_RETURN_IF_ERROR(Annotate(AppendOwnField(own, out), format("headers/{}", own.name)));
    }
    return absl::OkStatus();
  }

  absl::Status AppendField(const CompiledTemplate::Field& field, std::string& out) {
    out += field.constant;
    if (field.programs.empty()) return absl::OkStatus();
    std::vector<std::string> values(field.programs.size());
    for (size_t i = 0; i < values.size(); ++i) {
      HOLDFAST_RETURN_IF_ERROR(
          Run(field.member, field.programs[i], kFieldValueBytesMax, &values[i]));
      field_bytes_ += values[i].size();
      if (field_bytes_ > kFieldValueBytesMax * 4 * limit_factor_) {
        return DraftError(field.member, format("the header values expand to more than {} KiB",
                                               kFieldValueBytesMax * 4 / 1024));
      }
    }
    if (values.size() == 1) {
      return Annotate(AppendTextField(field.name, values[0], false, out), field.member);
    }
    std::vector<NamedAddress> addresses;
    for (size_t i = 0; i + 1 < values.size(); i += 2) {
      addresses.push_back({std::move(values[i]), std::move(values[i + 1])});
    }
    return Annotate(AppendAddressField(field.name, addresses, out), field.member);
  }

  static absl::Status AppendOwnField(const Member& own, std::string& out) {
    if (EqualsIgnoreCase(own.name, "Message-ID")) {
      return absl::InvalidArgumentError("a mailing cannot set this field; remove it");
    }
    if (!IsAddressField(own.name)) return AppendTextField(own.name, own.value.bytes, false, out);
    HOLDFAST_ASSIGN_OR_RETURN(const std::vector<NamedAddress> addresses,
                              ParseStoredAddresses(own.value.bytes));
    return AppendAddressField(own.name, addresses, out);
  }

  const CompiledTemplate& compiled_;
  const TemplateRecipient& recipient_;
  std::string_view display_name_;
  std::vector<Member> own_fields_;
  std::string built_in_;
  Evaluator evaluator_;
  size_t limit_factor_ = 1;
  size_t field_bytes_ = 0;
};

// An attached message may have been composed here too, with the same boundaries. The seed of a
// mailing's message is its queue id, which is newer than the attachment.
absl::StatusOr<std::string> UnusedSeed(const CompiledTemplate& compiled, const std::string& seed) {
  std::string attached;
  for (const EncodedPart& part : compiled.attachments) {
    if (!part.header.starts_with("Content-Type: message/")) continue;
    for (const auto& piece : part.pieces) attached += *piece;
  }
  if (attached.empty()) return seed;
  std::string unused = format("{:08x}", Crc32c(attached));
  if (!attached.contains(format("_{}", unused))) return unused;
  return DraftError("attachments", "a message contains the boundary; give it another type");
}

// --- the serialized form ---

// Reads items until one is malformed; later calls then return empty values.
class TemplateReader {
 public:
  explicit TemplateReader(std::string_view bytes) : bytes_(bytes) {}

  uint32_t Number(size_t max) {
    const uint32_t number = OrFail(wire::TakeNumber(bytes_));
    return number <= max ? number : OrFail(std::optional<uint32_t>());
  }
  std::string String() { return std::string(OrFail(wire::TakeString(bytes_))); }
  Program NextProgram() { return OrFail(TakeProgram(bytes_)); }
  bool complete() const { return ok_ && bytes_.empty(); }

 private:
  template <typename T>
  T OrFail(std::optional<T> item) {
    if (item) return *std::move(item);
    ok_ = false;
    bytes_ = {};
    return T();
  }

  std::string_view bytes_;
  bool ok_ = true;
};

}  // namespace

std::string RenderedMessage::Joined() const {
  std::string joined;
  joined.reserve(bytes);
  for (const auto& piece : pieces) joined += *piece;
  return joined;
}

absl::StatusOr<std::string> Compose(const Draft& draft, const MessageStamp& stamp,
                                    const Tracker& tracker) {
  HOLDFAST_ASSIGN_OR_RETURN(const CompiledTemplate compiled, DraftCompiler(nullptr).Compile(draft));
  MessageStamp unique = stamp;
  HOLDFAST_ASSIGN_OR_RETURN(unique.boundary_seed, UnusedSeed(compiled, stamp.boundary_seed));
  const TemplateRecipient nobody{.tracker = tracker};
  HOLDFAST_ASSIGN_OR_RETURN(const RenderedMessage message,
                            MessageRenderer(compiled, nobody)
                                .Render(unique, std::max(draft.text.size(), draft.html.size())));
  return message.Joined();
}

MessageTemplate::MessageTemplate(std::shared_ptr<const Compiled> compiled)
    : compiled_(std::move(compiled)) {}

absl::StatusOr<MessageTemplate> MessageTemplate::Compile(const Draft& draft,
                                                         const TemplateOptions& options) {
  HOLDFAST_RETURN_IF_ERROR(CheckTemplateOptions(options));
  if (!draft.to.empty()) return DraftError("to", "a mailing takes it from each recipient");
  HOLDFAST_ASSIGN_OR_RETURN(Compiled compiled, DraftCompiler(&options).Compile(draft));
  compiled.defaults = options.defaults;
  compiled.provider_dialect = options.provider_dialect;
  Summarize(compiled);
  MessageTemplate result(std::make_shared<const Compiled>(std::move(compiled)));
  if (result.Serialize().size() > kTemplateBytesMax) {
    return absl::InvalidArgumentError(
        format("the template with its encoded attachments is larger than {} MiB; link to large "
               "files instead",
               kTemplateBytesMax >> 20));
  }
  return result;
}

std::string MessageTemplate::Serialize() const {
  std::string out(kTemplateMagic);
  const uint32_t own_dialect = compiled_->uses_handlebars ? kHandlebarsVersion : 1;
  const uint32_t providers = compiled_->uses_engine ? kRendererVersion : kProviderDialectVersion;
  wire::PutNumber(out, compiled_->provider_dialect ? providers : own_dialect);
  wire::PutString(out, compiled_->from_address);
  wire::PutString(out, compiled_->defaults);
  wire::PutNumber(out, compiled_->fields.size());
  for (const Compiled::Field& field : compiled_->fields) {
    wire::PutString(out, field.name);
    wire::PutString(out, field.member);
    wire::PutString(out, field.constant);
    wire::PutNumber(out, field.programs.size());
    for (const Program& program : field.programs) SerializeProgram(program, out);
  }
  SerializeProgram(compiled_->text, out);
  SerializeProgram(compiled_->html, out);
  wire::PutNumber(out, compiled_->attachments.size());
  for (const EncodedPart& part : compiled_->attachments) {
    wire::PutNumber(out, part.is_inline ? 1 : 0);
    wire::PutString(out, part.header);
    wire::PutNumber(out, part.pieces.size());
    for (const auto& piece : part.pieces) wire::PutString(out, *piece);
  }
  return out;
}

absl::StatusOr<MessageTemplate> MessageTemplate::Parse(std::string_view serialized) {
  const absl::Status malformed = absl::InvalidArgumentError("the stored template is malformed");
  if (!serialized.starts_with(kTemplateMagic)) return malformed;
  TemplateReader reader(serialized.substr(kTemplateMagic.size()));
  const uint32_t version = reader.Number(UINT32_MAX);
  if (version > kRendererVersion) {
    return absl::UnimplementedError(
        format("the template needs renderer version {}; upgrade this node", version));
  }
  Compiled compiled;
  compiled.provider_dialect = version >= kProviderDialectVersion;
  compiled.from_address = reader.String();
  compiled.defaults = reader.String();
  compiled.fields.resize(reader.Number(kDraftFieldsMax + 4));
  for (Compiled::Field& field : compiled.fields) {
    field.name = reader.String();
    field.member = reader.String();
    field.constant = reader.String();
    field.programs.resize(reader.Number(2 * kDraftAddressesMax));
    for (Program& program : field.programs) program = reader.NextProgram();
  }
  compiled.text = reader.NextProgram();
  compiled.html = reader.NextProgram();
  compiled.attachments.resize(reader.Number(kDraftAttachmentsMax));
  for (EncodedPart& part : compiled.attachments) {
    part.is_inline = reader.Number(1) == 1;
    part.header = reader.String();
    part.pieces.resize(reader.Number(64));
    for (auto& piece : part.pieces) piece = std::make_shared<const std::string>(reader.String());
  }
  if (version == 0 || !reader.complete()) return malformed;
  Summarize(compiled);
  return MessageTemplate(std::make_shared<const Compiled>(std::move(compiled)));
}

absl::StatusOr<uint64_t> MessageTemplate::Check(const TemplateRecipient& recipient,
                                                RenderCost* cost) const {
  MessageRenderer renderer(*compiled_, recipient);
  absl::StatusOr<uint64_t> bytes = renderer.Check();
  if (cost != nullptr) {
    cost->steps += renderer.evaluator().steps();
    cost->value_bytes += renderer.evaluator().value_bytes();
  }
  return bytes;
}

absl::StatusOr<RenderedMessage> MessageTemplate::Render(const TemplateRecipient& recipient,
                                                        const MessageStamp& stamp) const {
  return MessageRenderer(*compiled_, recipient).Render(stamp, kExpandedTextBytesMax);
}

absl::StatusOr<std::string> MessageTemplate::RenderFields(
    const TemplateRecipient& recipient) const {
  return MessageRenderer(*compiled_, recipient).RenderFields();
}

const std::string& MessageTemplate::from_address() const { return compiled_->from_address; }
bool MessageTemplate::uses_unsubscribe_url() const { return compiled_->uses_unsubscribe_url; }
uint64_t MessageTemplate::estimated_bytes() const { return compiled_->estimated_bytes; }

uint64_t MessageTemplate::memory_bytes() const {
  return estimated_bytes() + compiled_->defaults.size() +
         compiled_->instructions * sizeof(Instruction);
}

bool MessageTemplate::HasField(std::string_view name) const {
  return HasFieldNamed(*compiled_, name);
}

}  // namespace holdfast::smtp
