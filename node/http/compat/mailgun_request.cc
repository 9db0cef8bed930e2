#include "node/http/compat/mailgun_request.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/utf8.h"
#include "node/http/compat/mailgun_templates.h"
#include "node/inbound/api/json.h"
#include "smtp/compose/field_values.h"
#include "smtp/compose/message_template.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kRecipientVariablePrefix = "%recipient.";
constexpr size_t kMailgunVariablesMax = 100;
constexpr size_t kMailgunAddressBytesMax = 2000;  // With its name.

// PHP's clients write repeated fields as "to[0]" or "to[]".
std::string_view WithoutIndex(std::string_view name) {
  return name.ends_with(']') ? name.substr(0, name.rfind('[')) : name;
}

bool IsOptionField(std::string_view name) {
  return ProviderOfField(name) == MailProvider::kMailgun;
}

// Equal for two spellings of an address.
std::string RecipientVariablesKey(std::string_view address) {
  const absl::StatusOr<smtp::WrittenAddress> written = smtp::ReadAddress(address);
  return written.ok() ? written->Key() : smtp::ToLowerAscii(address);
}

// Holdfast has no unsubscribe by mail, so Mailgun's addresses for it are left out.
std::string WithoutUnsubscribeAddresses(std::string_view value) {
  std::string rest = absl::StrReplaceAll(ToAbsl(value), {{"<%tag_unsubscribe_email%>,", ""},
                                                         {"<%tag_unsubscribe_email%>", ""},
                                                         {"<%unsubscribe_email%>,", ""},
                                                         {"<%unsubscribe_email%>", ""}});
  rest.erase(rest.find_last_not_of(", ") + 1);
  return rest;
}

// Adds the placeholders "%recipient...%" of `text`.
void FindPlaceholders(std::string_view text, std::set<std::string>& found) {
  constexpr std::string_view kBeginning = "%recipient";
  for (size_t at = text.find(kBeginning);
       at != std::string_view::npos && found.size() <= smtp::kPlaceholdersMax;
       at = text.find(kBeginning, at + 1)) {
    const std::string_view rest = text.substr(at, smtp::kPlaceholderBytesMax);
    const size_t end = rest.find('%', 1);
    if (end != std::string_view::npos) found.emplace(rest.substr(0, end + 1));
  }
}

// nullopt: the placeholder stays in the text.
std::optional<std::string> ValueFor(std::string_view placeholder, const smtp::NamedAddress& to,
                                    const std::map<std::string_view, const JsonValue*>& variables) {
  const size_t blank = to.name.find(' ');
  if (placeholder == "%recipient_email%") return to.address;
  if (placeholder == "%recipient_name%") return to.name;
  if (placeholder == "%recipient_fname%") return to.name.substr(0, blank);
  if (placeholder == "%recipient_lname%") {
    return blank == std::string::npos ? "" : to.name.substr(to.name.rfind(' ') + 1);
  }
  if (placeholder == "%recipient%") {
    return to.name.empty() ? to.address : format("{} <{}>", to.name, to.address);
  }
  if (!placeholder.starts_with(kRecipientVariablePrefix)) return std::nullopt;
  placeholder.remove_prefix(kRecipientVariablePrefix.size());
  placeholder.remove_suffix(1);
  const auto found = variables.find(placeholder);
  if (found == variables.end()) return std::nullopt;
  return TextOfJson(*found->second);
}

// The options o:tracking, o:tracking-opens and o:tracking-clicks, or their header fields.
class MailgunTracking {
 public:
  // Ignores other names. A value that is not known does not ask for tracking.
  void Note(std::string_view name, std::string_view value) {
    const std::string lower = smtp::ToLowerAscii(name);
    for (const std::string_view prefix : {"o:tracking", "h:x-mailgun-track"}) {
      if (lower.starts_with(prefix)) values_[lower.substr(prefix.size())] = Trimmed(value);
    }
  }

  smtp::Tracking Result() const {
    if (values_.contains("") && !IsOn("")) return {};
    return {IsOn("-opens"), IsOn("-clicks"), ParseMailgunFlag(ValueOf("-clicks")) == true};
  }

 private:
  std::string ValueOf(const std::string& option) const {
    auto found = values_.find(option);
    if (found == values_.end()) found = values_.find("");
    return found == values_.end() ? "" : found->second;
  }
  bool IsOn(const std::string& option) const {
    const std::string value = ValueOf(option);
    return ParseMailgunFlag(value) == true || smtp::EqualsIgnoreCase(value, "htmlonly");
  }

  std::map<std::string, std::string> values_;  // By the name without its prefix.
};

class MailgunFormReader {
 public:
  MailgunFormReader(bool mime, const TemplateLookup& lookup) : mime_(mime), lookup_(lookup) {}

  absl::Status Add(const ApiField& field) {
    const std::string_view name = WithoutIndex(field.name);
    const bool is_file = name == "attachment" || name == "inline" || name == "message";
    if (!IsUtf8(field.name) || !IsUtf8(field.filename) || !IsUtf8(field.content_type) ||
        (!is_file && !IsUtf8(field.value))) {
      return BadParameter(field.name, "the field is not UTF-8");
    }
    tracking_.Note(name, field.value);
    if (name == "template" || name.starts_with("t:")) return AddTemplateField(name, field.value);
    if (smtp::EqualsIgnoreCase(name, "h:X-Mailgun-Template-Variables")) {
      return AddTemplateField("t:variables", field.value);
    }
    if (name == "to") return AddAddresses(name, field.value, all_.to);
    if (name == "cc") return AddAddresses(name, field.value, all_.cc);
    if (name == "bcc") return AddAddresses(name, field.value, all_.bcc);
    if (name.starts_with("o:")) return ReadMailgunOption(name, field.value, &mail_);
    if (name.starts_with("h:")) return AddHeader(name.substr(2), field.value);
    if (name == "X-Mailgun-Variables") return AddHeader(name, field.value);
    if (name.starts_with("v:")) return AddVariable(field.name.substr(2), field.value);
    if (!mime_) return AddContent(name, field);
    // The Ruby and Python clients repeat these fields of the finished message.
    if (name == "from" || name == "subject") return absl::OkStatus();
    if (name != "message") return BadParameter(name, "messages.mime does not take this parameter");
    return AddMime(field.value);
  }

  absl::StatusOr<ProviderMail> Finish() {
    if (all_.to.empty()) return BadParameter("to", "the parameter is missing");
    if (!template_name_.empty()) HOLDFAST_RETURN_IF_ERROR(UseTemplate());
    if (template_variables_ && !mail_.stored) {
      return BadParameter("t:variables", "these are for a stored template; add `template`");
    }
    if (mime_ ? !mail_.mime : mail_.draft.from.address.empty()) {
      return BadParameter(mime_ ? "message" : "from", "the parameter is missing");
    }
    mail_.tracking = tracking_.Result();
    mail_.metadata_has_placeholders = true;
    mail_.unsubscribe_placeholders = {"%unsubscribe_url%", "%tag_unsubscribe_url%"};
    const size_t copies = (all_.cc.size() + all_.bcc.size()) * (variables_ ? all_.to.size() : 1);
    if (all_.to.size() + copies > kProviderRecipientsMax) {
      return BadParameter("to", format("a request has at most {} recipients, including copies",
                                       kProviderRecipientsMax));
    }
    HOLDFAST_RETURN_IF_ERROR(Personalize());
    mail_.engine = smtp::TemplateEngine::kMailgun;
    // Unlike by SMTP, these header fields have been read.
    std::erase_if(mail_.ignored_options, [this](const std::string& one) {
      return mail_.tracking.any() && smtp::ToLowerAscii(one).starts_with("x-mailgun-track");
    });
    if (mail_.stored) HOLDFAST_RETURN_IF_ERROR(mail_.TranslateTags());
    return std::move(mail_);
  }

 private:
  static absl::Status AddAddresses(std::string_view name, std::string_view folded,
                                   std::vector<smtp::NamedAddress>& list) {
    const std::string text = smtp::UnfoldedValue(folded);
    absl::StatusOr<std::vector<smtp::NamedAddress>> parsed = smtp::ParseNamedAddresses(text);
    if (!parsed.ok()) {
      // Clients do not always quote a name with a comma.
      const absl::StatusOr<smtp::NamedAddress> one = smtp::ParseNamedAddress(text);
      if (!one.ok() || one->name.contains('@')) {
        return Annotate(parsed.status(), name);
      }
      parsed = std::vector{*one};
    }
    for (smtp::NamedAddress& one : *parsed) {
      if (one.name.size() + one.address.size() > kMailgunAddressBytesMax) {
        return BadParameter(name, format("an entry is over {} bytes", kMailgunAddressBytesMax));
      }
      one.name = smtp::PlainText(one.name);
      list.push_back(std::move(one));
    }
    if (list.size() <= kProviderRecipientsMax) return absl::OkStatus();
    return BadParameter(name,
                        format("a request has at most {} recipients", kProviderRecipientsMax));
  }

  absl::Status AddContent(std::string_view name, const ApiField& field) {
    smtp::Draft& draft = mail_.draft;
    if (name == "from") {
      const absl::StatusOr<smtp::NamedAddress> from =
          smtp::ParseNamedAddress(smtp::UnfoldedValue(field.value));
      if (!from.ok()) return Annotate(from.status(), name);
      draft.from = *from;
    } else if (name == "subject") {
      draft.subject = smtp::PlainText(smtp::UnfoldedValue(field.value));
    } else if (name == "text") {
      draft.text = field.value;
    } else if (name == "html") {
      draft.html = field.value;
    } else if (name == "attachment" || name == "inline") {
      // Clients write this type when they do not know it; the file name says more.
      const bool is_typed = field.content_type != "application/octet-stream";
      draft.attachments.push_back({field.filename, is_typed ? field.content_type : "", field.value,
                                   name == "inline" ? field.filename : ""});
    } else if (name == "recipient-variables") {
      HOLDFAST_ASSIGN_OR_RETURN(variables_, ReadObjectField(name, field.value));
    } else {
      return BadParameter(name, "this parameter is not supported; remove it");
    }
    return absl::OkStatus();
  }

  absl::Status AddTemplateField(std::string_view name, const std::string& value) {
    if (mime_) return BadParameter(name, "a finished message cannot use a stored template");
    if (name == "template") {
      template_name_ = value;
    } else if (name == "t:version") {
      template_version_ = value;
    } else if (name == "t:variables") {
      if (value.empty()) return absl::OkStatus();
      HOLDFAST_ASSIGN_OR_RETURN(template_variables_, ReadObjectField(name, value));
    } else if (name != "t:text") {
      return BadParameter(name, "this parameter is not supported; remove it");
    } else if (ParseMailgunFlag(value) == true) {
      NoteIgnoredOption(name, "no text part is generated from the HTML", mail_.ignored_options);
    }
    return absl::OkStatus();
  }

  absl::Status UseTemplate() {
    HOLDFAST_ASSIGN_OR_RETURN(const StoredTemplate stored, lookup_(template_name_));
    if (!template_version_.empty()) {
      HOLDFAST_RETURN_IF_ERROR(CheckVersionTag("t:version", stored, template_version_));
    }
    if (template_variables_) {
      mail_.variables = std::move(template_variables_->items);
    } else {
      for (auto& member : user_variables_) mail_.variables.push_back(std::move(member.second));
    }
    return mail_.UseTemplate(stored);
  }

  // Removes the options from the header section, and leaves all other bytes.
  absl::Status AddMime(std::string_view mime) {
    const size_t end = std::min(mime.find("\n\r\n"), mime.find("\n\n"));
    std::string_view header = end == std::string_view::npos ? mime : mime.substr(0, end + 1);
    const std::string_view body = mime.substr(header.size());
    std::string& kept = mail_.mime.emplace();
    while (!header.empty()) {
      const std::string_view before = header;
      const std::optional<smtp::HeaderField> field = smtp::TakeField(header);
      if (!field) header = {};
      if (field && IsOptionField(field->name)) {
        HOLDFAST_RETURN_IF_ERROR(AddOptionField(field->name, field->text));
      } else {
        kept += before.substr(0, before.size() - header.size());
      }
    }
    kept += body;
    return absl::OkStatus();
  }

  absl::Status AddOptionField(std::string_view name, std::string_view value) {
    HOLDFAST_RETURN_IF_ERROR(ReadProviderField(name, value, &mail_));
    if (smtp::EqualsIgnoreCase(name, "X-Mailgun-Variables")) {
      const JsonValue object = ReadObjectField(name, value).value_or(JsonValue());
      for (const JsonValue& member : object.items) user_variables_[member.name] = member;
    }
    return CheckVariableCount();
  }

  absl::Status AddHeader(std::string_view name, std::string_view value) {
    if (IsOptionField(name)) return AddOptionField(name, value);
    if (value.empty()) return absl::OkStatus();
    if (smtp::EqualsIgnoreCase(name, "List-Unsubscribe")) {
      mail_.AddHeader(name, WithoutUnsubscribeAddresses(value));
    } else if (smtp::EqualsIgnoreCase(name, "Reply-To")) {
      AddReplyTo(value);
    } else {
      mail_.AddHeader(name, value);
    }
    return absl::OkStatus();
  }

  void AddReplyTo(std::string_view value) {
    if (std::vector<smtp::NamedAddress> list; AddAddresses("h:Reply-To", value, list).ok()) {
      mail_.AddHeader("Reply-To", smtp::NamedAddressesText(list));
    } else if (value.contains(kRecipientVariablePrefix) &&
               value.size() <= kMailgunAddressBytesMax) {
      // It becomes an address only with a recipient's values.
      all_.headers = {{"Reply-To", std::string(value)}};
    } else {
      mail_.AddHeader("Reply-To", value);  // It is unfolded, and checked with the other fields.
    }
  }

  absl::Status AddVariable(const std::string& name, const std::string& value) {
    mail_.metadata[name] = value;
    user_variables_[name] = {JsonValue::Kind::kString, name, value, {}};
    return CheckVariableCount();
  }

  absl::Status CheckVariableCount() const {
    if (mail_.metadata.size() <= kMailgunVariablesMax) return absl::OkStatus();
    return BadParameter("v:", format("a request has at most {} variables", kMailgunVariablesMax));
  }

  absl::StatusOr<std::set<std::string>> UsedPlaceholders() const {
    std::set<std::string> used;
    const smtp::Draft& draft = mail_.draft;
    for (const std::string* text : {&draft.from.name, &draft.subject, &draft.text, &draft.html}) {
      FindPlaceholders(*text, used);
    }
    for (const smtp::DraftField& field : draft.headers) FindPlaceholders(field.value, used);
    for (const smtp::DraftField& field : all_.headers) FindPlaceholders(field.value, used);
    for (const auto& member : mail_.metadata) FindPlaceholders(member.second, used);
    for (const JsonValue& one : mail_.variables) FindPlaceholders(TextOfJson(one), used);
    if (used.size() <= smtp::kPlaceholdersMax) return used;
    return BadParameter("recipient-variables",
                        format("the message uses more than {}", smtp::kPlaceholdersMax));
  }

  // Each recipient keeps only the values that the message uses.
  absl::Status Personalize() {
    HOLDFAST_ASSIGN_OR_RETURN(const std::set<std::string> used, UsedPlaceholders());
    mail_.is_mailing = variables_.has_value();
    if (!mail_.is_mailing && all_.to.size() > 1) {
      mail_.personalizations.push_back(std::move(all_));
      return absl::OkStatus();
    }
    std::map<std::string, const JsonValue*> by_address;
    for (size_t i = 0; variables_ && i < variables_->items.size(); ++i) {
      by_address[RecipientVariablesKey(variables_->items[i].name)] = &variables_->items[i];
    }
    std::set<std::string> seen;
    for (const smtp::NamedAddress& to : all_.to) {
      const std::string key = RecipientVariablesKey(to.address);
      if (!seen.insert(key).second) continue;
      std::map<std::string_view, const JsonValue*> values;
      Personalization& version = mail_.personalizations.emplace_back();
      if (const auto own = by_address.find(key); own != by_address.end()) {
        for (const JsonValue& value : own->second->items) values[value.name] = &value;
        if (mail_.stored) version.variables.emplace_back(*own->second).name = "recipient";
      }
      version.to = {to};
      version.cc = all_.cc;
      version.bcc = all_.bcc;
      version.headers = all_.headers;
      for (const std::string& placeholder : used) {
        std::optional<std::string> value = ValueFor(placeholder, to, values);
        if (value) version.substitutions[placeholder] = *std::move(value);
      }
    }
    return absl::OkStatus();
  }

  const bool mime_;
  const TemplateLookup& lookup_;
  ProviderMail mail_;
  MailgunTracking tracking_;
  std::string template_name_;
  std::string template_version_;
  std::optional<JsonValue> template_variables_;
  // A template gets these if the request has no t:variables.
  std::map<std::string, JsonValue> user_variables_;
  Personalization all_;
  std::optional<JsonValue> variables_;
};

}  // namespace

absl::StatusOr<ProviderMail> ReadMailgunForm(const ApiFields& form, bool mime,
                                             const TemplateLookup& lookup) {
  MailgunFormReader reader(mime, lookup);
  for (const ApiField& field : form) HOLDFAST_RETURN_IF_ERROR(reader.Add(field));
  return reader.Finish();
}

}  // namespace holdfast::node
