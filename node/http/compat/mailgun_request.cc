#include "node/http/compat/mailgun_request.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/utf8.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/json_writer.h"
#include "smtp/compose/message_template.h"
#include "smtp/mime/header_fields.h"
#include "smtp/mime/subject_text.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kRecipientVariablePrefix = "%recipient.";
constexpr std::string_view kOptionFieldPrefix = "X-Mailgun-";
constexpr size_t kMailgunVariablesMax = 100;
constexpr size_t kMailgunAddressBytesMax = 2000;      // With its name.
constexpr double kMailgunSecondsMax = 7'258'118'400;  // The year 2200.
// RFC 5322 4.3, and UTC.
constexpr auto kZoneOffsets =
    std::to_array<std::pair<const char*, const char*>>({{" UT", " Z"},
                                                        {" UTC", " Z"},
                                                        {" GMT", " Z"},
                                                        {" EDT", " -0400"},
                                                        {" EST", " -0500"},
                                                        {" CDT", " -0500"},
                                                        {" CST", " -0600"},
                                                        {" MDT", " -0600"},
                                                        {" MST", " -0700"},
                                                        {" PDT", " -0700"},
                                                        {" PST", " -0800"}});

absl::Status BadParameter(std::string_view name, std::string_view reason) {
  return absl::InvalidArgumentError(format("{}: {}", MendUtf8(name.substr(0, 100)), reason));
}

// PHP's clients write repeated fields as "to[0]" or "to[]".
std::string_view WithoutIndex(std::string_view name) {
  return name.ends_with(']') ? name.substr(0, name.rfind('[')) : name;
}

bool IsOptionField(std::string_view name) {
  return smtp::EqualsIgnoreCase(name.substr(0, kOptionFieldPrefix.size()), kOptionFieldPrefix);
}

std::string TextOfJson(const JsonValue& value) {
  if (value.kind == JsonValue::Kind::kNull) return "";
  if (value.kind != JsonValue::Kind::kArray && value.kind != JsonValue::Kind::kObject) {
    return value.text;
  }
  return JsonWriter().Value(value).Take();
}

absl::StatusOr<JsonValue> ReadObjectField(std::string_view name, std::string_view text) {
  JsonValue value;
  const std::optional<ApiProblem> problem = ParseJson(text, &value);
  // PHP writes an empty object as [].
  if (!problem && (value.kind == JsonValue::Kind::kObject || text == "[]")) return value;
  return BadParameter(name, "expected a JSON object");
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

class MailgunFormReader {
 public:
  explicit MailgunFormReader(bool mime) : mime_(mime) {}

  absl::Status Add(const ApiField& field) {
    const std::string_view name = WithoutIndex(field.name);
    const bool is_file = name == "attachment" || name == "inline" || name == "message";
    if (!IsUtf8(field.name) || !IsUtf8(field.filename) || !IsUtf8(field.content_type) ||
        (!is_file && !IsUtf8(field.value))) {
      return BadParameter(field.name, "the field is not UTF-8");
    }
    if (name == "to") return AddAddresses(name, field.value, all_.to);
    if (name == "cc") return AddAddresses(name, field.value, all_.cc);
    if (name == "bcc") return AddAddresses(name, field.value, all_.bcc);
    if (name.starts_with("o:")) return AddOption(name, field.value);
    if (name.starts_with("h:")) return AddHeader(name.substr(2), field.value);
    if (name == "X-Mailgun-Variables") return AddHeader(name, field.value);
    if (name.starts_with("v:")) return AddVariable(field.name.substr(2), field.value);
    if (name == "template" || name.starts_with("t:")) {
      return BadParameter(name, "stored templates are not supported; send text or html");
    }
    if (!mime_) return AddContent(name, field);
    // The Ruby and Python clients repeat these fields of the finished message.
    if (name == "from" || name == "subject") return absl::OkStatus();
    if (name != "message") return BadParameter(name, "messages.mime does not take this parameter");
    return AddMime(field.value);
  }

  absl::StatusOr<ProviderMail> Finish() {
    if (all_.to.empty()) return BadParameter("to", "the parameter is missing");
    if (mime_ ? !mail_.mime : mail_.draft.from.address.empty()) {
      return BadParameter(mime_ ? "message" : "from", "the parameter is missing");
    }
    mail_.metadata_has_placeholders = true;
    mail_.unsubscribe_placeholders = {"%unsubscribe_url%", "%tag_unsubscribe_url%"};
    const size_t copies = (all_.cc.size() + all_.bcc.size()) * (variables_ ? all_.to.size() : 1);
    if (all_.to.size() + copies > kProviderRecipientsMax) {
      return BadParameter("to", format("a request has at most {} recipients, including copies",
                                       kProviderRecipientsMax));
    }
    HOLDFAST_RETURN_IF_ERROR(Personalize());
    return std::move(mail_);
  }

 private:
  static absl::Status AddAddresses(std::string_view name, std::string_view text,
                                   std::vector<smtp::NamedAddress>& list) {
    absl::StatusOr<std::vector<smtp::NamedAddress>> parsed = smtp::ParseNamedAddresses(text);
    if (!parsed.ok()) {
      // Clients do not always quote a name with a comma.
      const absl::StatusOr<smtp::NamedAddress> one = smtp::ParseNamedAddress(text);
      if (!one.ok() || one->name.find('@') != std::string::npos) {
        return Annotate(parsed.status(), name);
      }
      parsed = std::vector{*one};
    }
    for (smtp::NamedAddress& one : *parsed) {
      if (one.name.size() + one.address.size() > kMailgunAddressBytesMax) {
        return BadParameter(name, format("an entry is over {} bytes", kMailgunAddressBytesMax));
      }
      list.push_back(std::move(one));
    }
    if (list.size() <= kProviderRecipientsMax) return absl::OkStatus();
    return BadParameter(name,
                        format("a request has at most {} recipients", kProviderRecipientsMax));
  }

  absl::Status AddContent(std::string_view name, const ApiField& field) {
    smtp::Draft& draft = mail_.draft;
    if (name == "from") {
      const absl::StatusOr<smtp::NamedAddress> from = smtp::ParseNamedAddress(field.value);
      if (!from.ok()) return Annotate(from.status(), name);
      draft.from = *from;
    } else if (name == "subject") {
      draft.subject = field.value;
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

  absl::Status AddOption(std::string_view name, std::string_view value) {
    if (name == "o:tag" || name == "o:campaign") {
      mail_.tags.emplace_back(value);
    } else if (name == "o:deliverytime") {
      mail_.send_at = ParseMailgunTime(value);
      if (!mail_.send_at) {
        return BadParameter(name, "expected a date such as Thu, 13 Oct 2011 18:02:00 +0000");
      }
    } else if (name == "o:testmode" || name == "o:require-tls") {
      // The PHP client writes false as an empty value.
      const std::optional<bool> flag = ParseMailgunFlag(value.empty() ? "no" : value);
      if (!flag) return BadParameter(name, "expected yes or no");
      if (name == "o:testmode") mail_.test_mode = *flag;
      if (name == "o:require-tls" && *flag) {
        return BadParameter(name, "this is not supported for one message; require TLS in a route");
      }
    } else if (!name.starts_with("o:tracking") && name != "o:dkim" &&
               name != "o:skip-verification") {
      return BadParameter(name, "this option is not supported; remove it");
    }
    return absl::OkStatus();
  }

  // Removes Bcc and the options from the header section, and leaves all other bytes.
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
        std::string value = MendUtf8(Trimmed(field->text));
        std::erase_if(value, [](char c) { return c == '\r' || c == '\n'; });
        if (value.find("=?") != std::string::npos) value = smtp::DecodeEncodedWords(value);
        HOLDFAST_RETURN_IF_ERROR(AddOptionField(field->name, value));
      } else if (!field || !smtp::EqualsIgnoreCase(field->name, "Bcc")) {
        kept += before.substr(0, before.size() - header.size());
      }
    }
    kept += body;
    return absl::OkStatus();
  }

  absl::Status AddOptionField(std::string_view name, std::string_view value) {
    const std::string option = smtp::ToLowerAscii(name.substr(kOptionFieldPrefix.size()));
    if (option == "drop-message") return AddOption("o:testmode", value);
    if (option == "deliver-by") return AddOption("o:deliverytime", value);
    if (option.starts_with("track")) return absl::OkStatus();
    if (option != "variables") {
      return Annotate(AddOption(format("o:{}", option), value), MendUtf8(name.substr(0, 100)));
    }
    HOLDFAST_ASSIGN_OR_RETURN(const JsonValue object, ReadObjectField(name, value));
    for (const JsonValue& member : object.items) {
      HOLDFAST_RETURN_IF_ERROR(AddVariable(member.name, TextOfJson(member)));
    }
    return absl::OkStatus();
  }

  absl::Status AddHeader(std::string_view name, std::string_view value) {
    if (IsOptionField(name)) return AddOptionField(name, value);
    if (value.empty()) return absl::OkStatus();
    if (smtp::EqualsIgnoreCase(name, "List-Unsubscribe")) {
      mail_.AddHeader(name, WithoutUnsubscribeAddresses(value));
    } else if (smtp::EqualsIgnoreCase(name, "Message-Id") && !value.starts_with('<')) {
      mail_.AddHeader(name, format("<{}>", value));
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
    } else if (value.find(kRecipientVariablePrefix) != std::string_view::npos &&
               value.size() <= kMailgunAddressBytesMax) {
      // It becomes an address only with a recipient's values.
      all_.headers = {{"Reply-To", std::string(value)}};
    } else {
      mail_.AddHeader("Reply-To", value);  // It is unfolded, and checked with the other fields.
    }
  }

  absl::Status AddVariable(const std::string& name, const std::string& value) {
    mail_.metadata[name] = value;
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
      by_address[smtp::ToLowerAscii(variables_->items[i].name)] = &variables_->items[i];
    }
    std::set<std::string> seen;
    for (const smtp::NamedAddress& to : all_.to) {
      const std::string key = smtp::ToLowerAscii(to.address);
      if (!seen.insert(key).second) continue;
      std::map<std::string_view, const JsonValue*> values;
      if (const auto own = by_address.find(key); own != by_address.end()) {
        for (const JsonValue& value : own->second->items) values[value.name] = &value;
      }
      Personalization& version = mail_.personalizations.emplace_back();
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
  ProviderMail mail_;
  Personalization all_;
  std::optional<JsonValue> variables_;
};

}  // namespace

absl::StatusOr<ProviderMail> ReadMailgunForm(const ApiFields& form, bool mime) {
  MailgunFormReader reader(mime);
  for (const ApiField& field : form) HOLDFAST_RETURN_IF_ERROR(reader.Add(field));
  return reader.Finish();
}

std::optional<absl::Time> ParseMailgunTime(std::string_view text) {
  text = Trimmed(text);
  if (double seconds = 0; absl::SimpleAtod(ToAbsl(text), &seconds)) {
    if (!(seconds >= 0 && seconds <= kMailgunSecondsMax)) return std::nullopt;
    return absl::UnixEpoch() + absl::Seconds(seconds);
  }
  if (const size_t comma = text.find(','); comma == 3) text = Trimmed(text.substr(comma + 1));
  const std::string date = absl::StrReplaceAll(ToAbsl(text), kZoneOffsets);
  // The last form is that of the Python client's examples.
  for (const char* pattern :
       {"%d %b %E4Y %H:%M:%S %z", "%d %b %E4Y %H:%M %z", "%a %b %d %E4Y %H:%M:%S %z"}) {
    if (absl::Time time; absl::ParseTime(pattern, date, &time, nullptr)) {
      const auto seconds = static_cast<double>(absl::ToUnixSeconds(time));
      if (seconds >= 0 && seconds <= kMailgunSecondsMax) return time;
    }
  }
  return std::nullopt;
}

std::optional<bool> ParseMailgunFlag(std::string_view text) {
  if (bool flag = false; absl::SimpleAtob(ToAbsl(text), &flag)) return flag;
  return std::nullopt;
}

}  // namespace holdfast::node
