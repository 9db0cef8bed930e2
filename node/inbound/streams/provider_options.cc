#include "node/inbound/streams/provider_options.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/utf8.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/json_writer.h"
#include "smtp/compose/field_values.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr double kProviderSecondsMax = 7'258'118'400;  // The year 2200.
constexpr size_t kIgnoredOptionsMax = 12;

struct ControlField {
  enum Meaning {
    kIgnored,
    kRefused,
    kRefusedUnlessTrue,
    kBatch,
    kTag,
    kTagList,
    kValue,      // Named by the rest of the field's name, or else by all of it.
    kValueList,  // "a=1, b=2"
    kValueObject,
    kMailgunOption,
    kJsonOptions,
  };
  MailProvider provider;
  std::string_view name;  // A final "*" stands for any text.
  Meaning meaning;
};

// The first match counts. Other products share the prefixes X-PM-, X-MC- and X-SES-.
constexpr ControlField kControlFields[] = {
    {MailProvider::kMailgun, "X-Mailgun-Variables", ControlField::kValueObject},
    {MailProvider::kMailgun, "X-Mailgun-Recipient-Variables", ControlField::kBatch},
    {MailProvider::kMailgun, "X-Mailgun-Campaign-Id", ControlField::kTag},
    {MailProvider::kMailgun, "X-Mailgun-Track*", ControlField::kIgnored},
    {MailProvider::kMailgun, "X-Mailgun-Native-Send", ControlField::kIgnored},
    {MailProvider::kMailgun, "X-Mailgun-Rewrite-Sender-Header", ControlField::kIgnored},
    {MailProvider::kMailgun, "X-Mailgun-*", ControlField::kMailgunOption},
    {MailProvider::kSendGrid, "X-SMTPAPI", ControlField::kJsonOptions},
    {MailProvider::kSparkPost, "X-MSYS-API", ControlField::kJsonOptions},
    {MailProvider::kPostmark, "X-PM-Tag", ControlField::kTag},
    {MailProvider::kPostmark, "X-PM-Metadata-*", ControlField::kValue},
    {MailProvider::kPostmark, "X-PM-Track*", ControlField::kIgnored},
    {MailProvider::kPostmark, "X-PM-KeepID", ControlField::kIgnored},
    {MailProvider::kPostmark, "X-PM-Message-Stream", ControlField::kIgnored},
    {MailProvider::kMandrill, "X-MC-Tags", ControlField::kTagList},
    {MailProvider::kMandrill, "X-MC-Metadata", ControlField::kValueObject},
    {MailProvider::kMandrill, "X-MC-Track*", ControlField::kIgnored},
    {MailProvider::kMandrill, "X-MC-GoogleAnalytics*", ControlField::kIgnored},
    {MailProvider::kMandrill, "X-MC-Subaccount", ControlField::kIgnored},
    {MailProvider::kMandrill, "X-MC-MergeVars", ControlField::kBatch},
    {MailProvider::kMandrill, "X-MC-Template", ControlField::kRefused},
    {MailProvider::kMandrill, "X-MC-SendAt", ControlField::kRefused},
    {MailProvider::kMandrill, "X-MC-BccAddress", ControlField::kRefused},
    {MailProvider::kMandrill, "X-MC-PreserveRecipients", ControlField::kRefusedUnlessTrue},
    {MailProvider::kSes, "X-SES-MESSAGE-TAGS", ControlField::kValueList},
    {MailProvider::kSes, "X-SES-CONFIGURATION-SET", ControlField::kIgnored},
    {MailProvider::kSes, "X-SES-SOURCE-ARN", ControlField::kIgnored},
    {MailProvider::kSes, "X-SES-FROM-ARN", ControlField::kIgnored},
    {MailProvider::kSes, "X-SES-RETURN-PATH-ARN", ControlField::kIgnored},
    {MailProvider::kSes, "X-SES-LIST-MANAGEMENT-OPTIONS", ControlField::kRefused},
    {MailProvider::kMailjet, "X-Mailjet-Campaign", ControlField::kTag},
    {MailProvider::kMailjet, "X-Mailjet-Track*", ControlField::kIgnored},
    {MailProvider::kMailjet, "X-MJ-CustomID", ControlField::kValue},
    {MailProvider::kMailjet, "X-MJ-EventPayload", ControlField::kValue},
    {MailProvider::kMailjet, "X-MJ-Vars", ControlField::kBatch},
    {MailProvider::kMailjet, "X-MJ-TemplateID", ControlField::kRefused},
};

constexpr std::string_view kUnsupportedOption = "this option is not supported; remove it";
constexpr std::string_view kUnsupportedBatch =
    "a finished message cannot be personalized; send one for each recipient, or use the HTTP API";

const ControlField* FindControlField(std::string_view name) {
  if (!smtp::EqualsIgnoreCase(name.substr(0, 2), "x-")) return nullptr;
  // Mailgun adds these to the mail that it receives.
  for (const char* result :
       {"X-Mailgun-Incoming", "X-Mailgun-Sflag", "X-Mailgun-Sscore", "X-Mailgun-Spam-Rules",
        "X-Mailgun-Spf", "X-Mailgun-Dkim-Check-Result"}) {
    if (smtp::EqualsIgnoreCase(name, result)) return nullptr;
  }
  for (const ControlField& known : kControlFields) {
    const size_t size = known.name.find('*');
    if (smtp::EqualsIgnoreCase(name.substr(0, size), known.name.substr(0, size))) return &known;
  }
  return nullptr;
}

bool IsOptionAmong(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

// The providers' libraries write unused options as empty values.
bool IsOptionSet(const JsonValue& value) {
  return !value.items.empty() || !IsOptionAmong(value.text, {"", "0", "false", "null"});
}

// One of SendGrid's `filters` or SparkPost's `options`.
absl::Status ReadProviderSetting(const JsonValue& setting, ProviderOptions* options) {
  const JsonValue* enabled = &setting;
  if (const JsonValue* const inner = setting.Find("settings")) {
    enabled = inner->Find("enable") != nullptr ? inner->Find("enable") : inner->Find("enabled");
  }
  if (enabled == nullptr || !IsOptionSet(*enabled)) return absl::OkStatus();
  const bool is_tracking =
      IsOptionAmong(setting.name, {"clicktrack", "opentrack", "open_tracking", "click_tracking"});
  if (is_tracking ||
      IsOptionAmong(setting.name, {"ganalytics", "dkim", "domainkeys", "transactional"})) {
    NoteIgnoredOption(setting.name, is_tracking ? kUntrackedOption : kProviderOnlyOption,
                      options->ignored_options);
    return absl::OkStatus();
  }
  if (setting.name != "bypass_list_management") {
    return BadParameter(setting.name, kUnsupportedOption);
  }
  options->ignores_opt_outs = true;
  return absl::OkStatus();
}

// A member of X-SMTPAPI or X-MSYS-API.
absl::Status ReadJsonOption(const JsonValue& option, ProviderOptions* options) {
  const std::string& name = option.name;
  if (!IsOptionSet(option)) return absl::OkStatus();
  if (IsOptionAmong(name, {"category", "tags", "campaign_id"})) {
    if (option.items.empty()) options->tags.push_back(option.text);
    for (const JsonValue& tag : option.items) options->tags.push_back(TextOfJson(tag));
  } else if (name == "send_at") {
    options->send_at = ParseMailgunTime(option.text);
    if (!options->send_at) return BadParameter(name, "expected the seconds since 1970");
  } else if (!IsOptionAmong(name, {"unique_args", "metadata", "filters", "options"})) {
    const bool is_batch = IsOptionAmong(name, {"to", "sub", "section", "send_each_at"});
    return BadParameter(name, is_batch ? kUnsupportedBatch : kUnsupportedOption);
  } else if (option.kind != JsonValue::Kind::kObject) {
    return BadParameter(name, "expected a JSON object");
  } else if (name == "unique_args" || name == "metadata") {
    for (const JsonValue& one : option.items) options->metadata[one.name] = TextOfJson(one);
  } else {
    for (const JsonValue& setting : option.items) {
      HOLDFAST_RETURN_IF_ERROR(Annotate(ReadProviderSetting(setting, options), name));
    }
  }
  return absl::OkStatus();
}

void ReadOptionList(ControlField::Meaning meaning, const std::string& value,
                    ProviderOptions* options) {
  for (const auto piece : absl::StrSplit(value, ',', absl::SkipWhitespace())) {
    const std::string_view item = Trimmed(FromAbsl(piece));
    if (meaning == ControlField::kTagList) {
      options->tags.emplace_back(item);
      continue;
    }
    const std::string_view name = item.substr(0, item.find('='));
    options->metadata[std::string(Trimmed(name))] =
        Trimmed(item.substr(std::min(name.size() + 1, item.size())));
  }
}

// `name` is for errors; `option` has no prefix.
absl::Status ReadMailgunSetting(std::string_view name, std::string_view option,
                                std::string_view value, ProviderOptions* options) {
  if (option == "tag" || option == "campaign") {
    options->tags.emplace_back(value);
  } else if (option == "deliverytime" || option == "deliver-by") {
    options->send_at = ParseMailgunTime(value);
    if (!options->send_at) {
      return BadParameter(name, "expected a date such as Thu, 13 Oct 2011 18:02:00 +0000");
    }
  } else if (IsOptionAmong(option, {"testmode", "drop-message", "require-tls"})) {
    // The PHP client writes false as an empty value.
    const std::optional<bool> flag = ParseMailgunFlag(value.empty() ? "no" : value);
    if (!flag) return BadParameter(name, "expected yes or no");
    if (option != "require-tls") options->test_mode = *flag;
    if (option == "require-tls" && *flag) {
      return BadParameter(name, "this is not supported for one message; require TLS in a route");
    }
  } else if (!option.starts_with("tracking") && option != "dkim" && option != "skip-verification") {
    return BadParameter(name, kUnsupportedOption);
  } else if (!IsOptionAmong(option, {"tracking", "tracking-opens", "tracking-clicks"}) &&
             (option == "dkim" || ParseMailgunFlag(value) != false)) {
    NoteIgnoredOption(name, kProviderOnlyOption, options->ignored_options);
  }
  return absl::OkStatus();
}

std::string ControlValue(std::string_view text) {
  return smtp::PlainText(MendUtf8(smtp::UnfoldedValue(Trimmed(text))));
}

bool HasOnlyLabels(const ProviderOptions& options) {
  return !options.send_at && !options.test_mode && !options.ignores_opt_outs;
}

FieldEffect EffectOfJsonOption(const JsonValue& option) {
  ProviderOptions options;
  const std::string name = smtp::ToLowerAscii(option.name);
  if (name == "ip_pool" || (ReadJsonOption(option, &options).ok() && HasOnlyLabels(options)))
    return FieldEffect::kLabel;
  const JsonValue* const copy = name == "filters" ? option.Find("bcc") : nullptr;
  const bool has_copy = copy != nullptr && !ReadProviderSetting(*copy, &options).ok();
  return has_copy || IsOptionAmong(name, {"to", "cc", "bcc", "archive"}) ? FieldEffect::kRecipients
                                                                         : FieldEffect::kDelivery;
}

}  // namespace

void NoteIgnoredOption(std::string_view name, std::string_view reason,
                       std::vector<std::string>& ignored) {
  std::string note = smtp::Printable(format("{}: {}", name.substr(0, 64), reason), 200);
  if (ignored.size() < kIgnoredOptionsMax && !std::ranges::contains(ignored, note)) {
    ignored.push_back(std::move(note));
  }
}

std::optional<MailProvider> ProviderOfField(std::string_view name) {
  const ControlField* const field = FindControlField(name);
  if (field == nullptr) return std::nullopt;
  return field->provider;
}

absl::Status ReadProviderField(std::string_view name, std::string_view text,
                               ProviderOptions* options) {
  const ControlField* const field = FindControlField(name);
  const std::string value = ControlValue(text);
  if (field == nullptr || value.empty()) return absl::OkStatus();
  const std::string_view rest =
      name.substr(field->name.ends_with('*') ? field->name.size() - 1 : 0);
  switch (field->meaning) {
    case ControlField::kIgnored:
      if (ParseMailgunFlag(value) == false) break;
      NoteIgnoredOption(name,
                        field->name.ends_with("Track*") ? kUntrackedOption : kProviderOnlyOption,
                        options->ignored_options);
      break;
    case ControlField::kRefusedUnlessTrue:
      if (ParseMailgunFlag(value) == true) break;
      [[fallthrough]];
    case ControlField::kRefused:
      return BadParameter(name, kUnsupportedOption);
    case ControlField::kBatch:
      return BadParameter(name, kUnsupportedBatch);
    case ControlField::kTag:
      options->tags.push_back(value);
      break;
    case ControlField::kValue:
      options->metadata[MendUtf8(rest)] = value;
      break;
    case ControlField::kTagList:
    case ControlField::kValueList:
      ReadOptionList(field->meaning, value, options);
      break;
    case ControlField::kMailgunOption:
      return ReadMailgunSetting(name, smtp::ToLowerAscii(rest), value, options);
    case ControlField::kValueObject:
    case ControlField::kJsonOptions: {
      HOLDFAST_ASSIGN_OR_RETURN(const JsonValue object, ReadObjectField(name, value));
      for (const JsonValue& member : object.items) {
        if (field->meaning == ControlField::kValueObject) {
          options->metadata[member.name] = TextOfJson(member);
        } else {
          HOLDFAST_RETURN_IF_ERROR(Annotate(ReadJsonOption(member, options), name));
        }
      }
    }
  }
  return absl::OkStatus();
}

FieldEffect EffectOfField(std::string_view name, std::string_view text) {
  const ControlField* const field = FindControlField(name);
  ProviderOptions options;
  if (field == nullptr || field->meaning == ControlField::kValueObject ||
      smtp::ToLowerAscii(name).starts_with("x-mailgun-sending-ip") ||
      (ReadProviderField(name, text, &options).ok() && HasOnlyLabels(options)))
    return FieldEffect::kLabel;
  if (IsOptionAmong(field->name, {"X-Mailgun-Recipient-Variables", "X-MC-BccAddress"}))
    return FieldEffect::kRecipients;
  if (field->meaning != ControlField::kJsonOptions) return FieldEffect::kDelivery;
  const absl::StatusOr<JsonValue> object = ReadObjectField(name, ControlValue(text));
  // The provider's parser may accept more than ours.
  if (!object.ok()) return FieldEffect::kRecipients;
  FieldEffect effect = FieldEffect::kLabel;
  for (const JsonValue& member : object->items)
    effect = std::max(effect, EffectOfJsonOption(member));
  return effect;
}

absl::Status ReadMailgunOption(std::string_view name, std::string_view value,
                               ProviderOptions* options) {
  return ReadMailgunSetting(name, name.substr(name.find(':') + 1), value, options);
}

std::optional<absl::Time> ParseMailgunTime(std::string_view text) {
  double seconds = 0;
  if (!absl::SimpleAtod(ToAbsl(text), &seconds)) {
    const std::optional<absl::Time> date = smtp::ParseMailDate(text);
    seconds = date ? static_cast<double>(absl::ToUnixSeconds(*date)) : -1;
  }
  if (!(seconds >= 0 && seconds <= kProviderSecondsMax)) return std::nullopt;
  return absl::UnixEpoch() + absl::Seconds(seconds);
}

std::optional<bool> ParseMailgunFlag(std::string_view text) {
  if (bool flag = false; absl::SimpleAtob(ToAbsl(text), &flag)) return flag;
  return std::nullopt;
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

std::string JsonObjectOf(const TextByName& members) {
  if (members.empty()) return "";
  JsonWriter json;
  json.BeginObject();
  for (const auto& [name, value] : members) json.Key(name).Text(value);
  return json.End().Take();
}

absl::Status BadParameter(std::string_view name, std::string_view reason) {
  return absl::InvalidArgumentError(format("{}: {}", MendUtf8(name.substr(0, 100)), reason));
}

}  // namespace holdfast::node
