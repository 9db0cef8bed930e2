#include "node/bulk/mailing/mailing_input.h"

#include <openssl/sha.h>

#include <algorithm>
#include <optional>
#include <unordered_set>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"
#include "node/bulk/mailing/mailings.h"
#include "node/bulk/templates/json_variables.h"
#include "node/common/error_detail.h"
#include "node/inbound/api/json.h"
#include "node/lists/mailing_recipients.h"
#include "node/outbound/render/templated_mail.h"
#include "queue/state/mailings.h"
#include "smtp/compose/field_values.h"
#include "smtp/compose/variables.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr size_t kRecipientsPerSplitBatch = 1000;
// Escapes make JSON text longer than the values in it.
constexpr size_t kVariablesJsonBytesMax = 8 * smtp::kVariablesBytesMax;
constexpr size_t kUnsubscribeTokenBytes = 160;
// 2200-01-01. Later times would overflow as microseconds in sums.
constexpr int64_t kMailingSecondsMax = 7'258'118'400;

std::string MailingSha256(std::string_view bytes) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

absl::StatusOr<JsonValue> ReadJsonObject(std::string_view field, std::string_view text,
                                         size_t bytes_max) {
  if (text.size() > bytes_max) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "{}: the JSON text is larger than {} KiB; remove unused values", field,
                      bytes_max >> 10);
  }
  JsonValue value;
  if (ParseJson(text, &value) || value.kind != JsonValue::Kind::kObject) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "{}: expected a JSON object", field);
  }
  return value;
}

absl::Status CheckMailingMetadata(std::string_view text) {
  if (text.empty()) return absl::OkStatus();
  return ReadJsonObject("metadata", text, kMailingMetadataBytesMax).status();
}

absl::Status CheckMailingLabel(std::string_view field, std::string_view text) {
  bool is_valid = text.size() <= kMailingLabelBytesMax && IsUtf8(text);
  for (size_t i = 0; is_valid && i < text.size(); ++i) {
    is_valid = ControlCharacterBytes(text.substr(i)) == 0;
  }
  if (is_valid) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "{}: expected at most {} bytes of UTF-8 without control characters", field,
                    kMailingLabelBytesMax);
}

// `*key` is equal for two spellings of one address.
absl::StatusOr<command::MailingRecipient> StoredRecipientOf(const smtp::MessageTemplate& compiled,
                                                            const admin::MailingRecipient& given,
                                                            std::string_view unsubscribe_url,
                                                            uint64_t bytes_max, std::string* key,
                                                            smtp::RenderCost* cost) {
  const absl::StatusOr<smtp::WrittenAddress> address = smtp::ReadAddress(given.address());
  if (!address.ok() || address->path.domain_kind != smtp::DomainKind::kName) {
    return absl::InvalidArgumentError("the address is not valid; expected user@domain");
  }
  *key = address->Key();
  command::MailingRecipient stored;
  const std::optional<std::string> ascii = smtp::AsciiMailbox(address->path);
  stored.set_address(ascii.value_or(address->path.mailbox()));
  stored.set_smtputf8(!ascii);
  stored.set_destination(address->path.domain_key);
  std::string& variables = *stored.mutable_variables();
  if (!given.variables().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(const JsonValue value, ReadJsonObject("variables", given.variables(),
                                                                    kVariablesJsonBytesMax));
    variables = VariablesOf(value);
  }
  smtp::AddRecipientName(variables, given.name());
  for (const admin::MailingHeader& header : given.headers()) {
    const auto value = smtp::RepairedValue(header.name(), header.value(), compiled.from_address());
    if (!value.ok()) return Annotate(value.status(), format("headers/{}", header.name()));
    smtp::AddRecipientField(variables, header.name(), *value);
  }
  HOLDFAST_ASSIGN_OR_RETURN(const uint64_t bytes,
                            compiled.Check({stored.address(), variables, unsubscribe_url}, cost));
  if (bytes > bytes_max) {
    return MakeStatus(
        absl::StatusCode::kInvalidArgument,
        "with its variables the message would have about {} bytes, but the limit is {}", bytes,
        bytes_max);
  }
  HOLDFAST_RETURN_IF_ERROR(CheckMailingMetadata(given.metadata()));
  stored.set_metadata(given.metadata());
  return stored;
}

std::optional<std::string> ExceededRenderLimit(const smtp::RenderCost& cost) {
  if (cost.steps > lists::kRequestStepsMax)
    return format("takes more than {} steps to render", lists::kRequestStepsMax);
  if (cost.value_bytes > lists::kRequestValueBytesMax)
    return format("inserts more than {} MiB of values", lists::kRequestValueBytesMax >> 20);
  return std::nullopt;
}

// Whether the stream is at fault, not the list. A row may have its own URL, and a section may test
// for one, so the template alone does not tell.
bool LacksOnlyUnsubscribeUrl(const smtp::MessageTemplate& compiled,
                             const RequestRecipients& recipients, const RecipientRules& rules) {
  if (!rules.unsubscribe_url.empty() || !compiled.uses_unsubscribe_url()) return false;
  std::string key;
  smtp::RenderCost cost;
  const auto passes = [&](const admin::MailingRecipient& one, std::string_view url) {
    return StoredRecipientOf(compiled, one, url, rules.message_bytes_max, &key, &cost).ok();
  };
  return std::any_of(recipients.begin(), recipients.end(), [&](const auto& one) {
    return !ExceededRenderLimit(cost) && passes(one, "https://unsubscribe.invalid/") &&
           !passes(one, "");
  });
}

absl::StatusOr<int64_t> MailingMicros(std::string_view field,
                                      const google::protobuf::Timestamp& time) {
  if (time.seconds() <= 0 || time.seconds() > kMailingSecondsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "{}: the time is not between the years 1970 and 2200", field);
  }
  return time.seconds() * 1'000'000 + std::clamp(time.nanos(), 0, 999'999'999) / 1000;
}

}  // namespace

absl::StatusOr<smtp::MessageTemplate> CompileMailing(const admin::MailingContent& content) {
  smtp::Draft draft;
  const absl::StatusOr<smtp::NamedAddress> from = smtp::ParseNamedAddress(content.from());
  if (!from.ok()) return Annotate(from.status(), "from");
  draft.from = *from;
  // An address with a variable is not an address yet; it is checked for each recipient.
  draft.reply_to = smtp::ParseNamedAddresses(content.reply_to())
                       .value_or(std::vector<smtp::NamedAddress>{{"", content.reply_to()}});
  draft.subject = content.subject();
  draft.text = content.text();
  draft.html = content.html();
  for (const admin::MailingHeader& header : content.headers()) {
    draft.headers.push_back({header.name(), header.value()});
  }
  for (const admin::MailingAttachment& one : content.attachments()) {
    draft.attachments.push_back(
        {one.filename(), one.content_type(), one.content(), one.content_id()});
  }
  if (draft.text.empty() && draft.html.empty() && draft.attachments.empty()) {
    return absl::InvalidArgumentError("text: a mailing needs text or HTML");
  }
  smtp::TemplateOptions options;
  options.allow_raw_html = content.allow_raw_html();
  options.mustache = !content.no_mustache();
  options.provider_dialect = content.provider_dialect();
  if (const std::string& engine = content.provider_engine(); !engine.empty()) {
    if (!options.provider_dialect || (engine != "sendgrid" && engine != "mailgun")) {
      return absl::InvalidArgumentError(
          "provider_engine: expected sendgrid or mailgun, with provider_dialect");
    }
    using enum smtp::TemplateEngine;
    options.engine = engine == "mailgun" ? kMailgun : kSendGrid;
  }
  options.placeholders.assign(content.placeholders().begin(), content.placeholders().end());
  options.unsubscribe_placeholders.assign(content.unsubscribe_placeholders().begin(),
                                          content.unsubscribe_placeholders().end());
  return smtp::MessageTemplate::Compile(draft, options);
}

absl::Status CheckMailingLabels(const admin::CreateMailingRequest& request) {
  HOLDFAST_RETURN_IF_ERROR(CheckMailingLabel("name", request.name()));
  if (request.tags_size() > kMailingTagsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "tags: a mailing has at most {}",
                      kMailingTagsMax);
  }
  for (const std::string& tag : request.tags()) {
    HOLDFAST_RETURN_IF_ERROR(CheckMailingLabel("tags", tag));
  }
  return CheckMailingMetadata(request.metadata());
}

absl::StatusOr<MailingTimes> ReadMailingTimes(const admin::StartMailingRequest& request,
                                              absl::Time now) {
  MailingTimes times;
  if (request.has_start_at()) {
    HOLDFAST_ASSIGN_OR_RETURN(times.start_us, MailingMicros("start_at", request.start_at()));
  }
  if (times.start_us > absl::ToUnixMicros(now + kMailingStartAheadMax)) {
    return absl::InvalidArgumentError(
        "start_at: the start is more than 30 days ahead; choose an earlier time");
  }
  if (!request.has_not_after()) return times;
  HOLDFAST_ASSIGN_OR_RETURN(times.not_after_us, MailingMicros("not_after", request.not_after()));
  if (times.not_after_us <= std::max(times.start_us, absl::ToUnixMicros(now))) {
    return absl::InvalidArgumentError("not_after: the time must be later than the start");
  }
  return times;
}

absl::StatusOr<StoredRecipients> CheckMailingRecipients(const smtp::MessageTemplate& compiled,
                                                        const RequestRecipients& recipients,
                                                        const RecipientRules& rules,
                                                        admin::MailingResponse* response) {
  if (recipients.empty() || recipients.size() > kMailingRequestRecipientsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "recipients: a request has 1 to {}; use a draft with batches for more",
                      kMailingRequestRecipientsMax);
  }
  std::string url = rules.unsubscribe_url;
  if (!url.empty()) url.append(kUnsubscribeTokenBytes, 'a');
  StoredRecipients valid;
  std::unordered_set<std::string> seen;
  smtp::RenderCost cost;
  for (int i = 0; i < recipients.size(); ++i) {
    if (rules.is_late()) {
      return MakeStatus(absl::StatusCode::kUnavailable,
                        "only {} of {} recipients could be checked in time; send fewer at once", i,
                        recipients.size());
    }
    std::string key;
    auto stored =
        StoredRecipientOf(compiled, recipients[i], url, rules.message_bytes_max, &key, &cost);
    if (const std::optional<std::string> excess = ExceededRenderLimit(cost)) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "recipients: the template {} for the first {} of {} recipients; send fewer "
                        "at once, or simplify the template",
                        *excess, i + 1, recipients.size());
    }
    if (stored.ok() && rules.readdress) {
      if (absl::Status allowed = rules.readdress(compiled, recipients[i], &*stored); !allowed.ok())
        stored = allowed;
      if (absl::IsUnavailable(stored.status())) return stored.status();
    }
    if (stored.ok() && (rules.keep_duplicates || seen.insert(std::move(key)).second)) {
      valid.push_back(*std::move(stored));
      if (rules.valid_rows != nullptr) rules.valid_rows->push_back(static_cast<uint32_t>(i));
    } else if (stored.ok()) {
      response->set_duplicates(response->duplicates() + 1);
    } else {
      AddMailingProblem(static_cast<uint32_t>(i), recipients[i].address(), Message(stored.status()),
                        response);
    }
  }
  response->set_valid(static_cast<uint32_t>(valid.size()));
  if (response->invalid() == 0 || (rules.skip_invalid && !valid.empty())) return valid;
  if (valid.empty() && LacksOnlyUnsubscribeUrl(compiled, recipients, rules)) {
    return InvalidInput("stream",
                        "the template has an unsubscribe link, but there is no unsubscribe URL; "
                        "set unsubscribe_url in the stream's policy");
  }
  return RefuseRecipients(response);
}

void AddMailingProblem(uint32_t index, std::string_view address, std::string_view text,
                       admin::MailingResponse* response) {
  response->set_invalid(response->invalid() + 1);
  if (response->problems_size() == kMailingProblemsMax) return;
  admin::MailingProblem& problem = *response->add_problems();
  problem.set_index(index);
  problem.set_address(MendUtf8(address.substr(0, kMailingLabelBytesMax)));
  problem.set_text(MendUtf8(text));
}

absl::Status RefuseRecipients(admin::MailingResponse* response) {
  response->set_refused(true);
  const uint32_t rows = response->valid() + response->invalid() + response->duplicates();
  const admin::MailingProblem& first = response->problems(0);
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "{} of {} recipients cannot be sent to; the first has index {}: {}",
                    response->invalid(), rows, first.index(), first.text());
}

absl::Status PreviewMailing(const smtp::MessageTemplate& compiled,
                            const command::MailingRecipient& to, const smtp::HeaderEdits& edits,
                            std::string_view unsubscribe_url, absl::Time now,
                            admin::MailingResponse* response) {
  const TemplatedMail mail{"", to.address(), to.variables(), "", now, edits};
  HOLDFAST_ASSIGN_OR_RETURN(const smtp::RenderedMessage message,
                            RenderMail(compiled, mail, unsubscribe_url));
  response->set_preview(message.Joined());
  return absl::OkStatus();
}

std::vector<StoredRecipients> SplitIntoBatches(StoredRecipients recipients) {
  std::vector<StoredRecipients> batches;
  size_t bytes = 0;
  for (command::MailingRecipient& recipient : recipients) {
    const size_t own_bytes = recipient.ByteSizeLong();
    if (batches.empty() || batches.back().size() == kRecipientsPerSplitBatch ||
        bytes + own_bytes > kMailingBatchBytesMax) {
      batches.emplace_back();
      bytes = 0;
    }
    bytes += own_bytes;
    batches.back().push_back(std::move(recipient));
  }
  return batches;
}

size_t BytesOf(const StoredRecipients& recipients) {
  size_t bytes = 0;
  for (const command::MailingRecipient& recipient : recipients) bytes += recipient.ByteSizeLong();
  return bytes;
}

std::string MailingDigest(const admin::CreateMailingRequest& request) {
  admin::CreateMailingRequest essential = request;
  essential.clear_user();
  essential.clear_skip_invalid();
  essential.clear_expected_recipients();
  essential.clear_no_warnings();
  essential.clear_allow_dead_link();
  essential.clear_joins_campaign();
  // Digests that 0.6.0 stored for the same HTTP request lack these.
  essential.clear_ignored_options();
  if (essential.has_content()) essential.mutable_content()->clear_provider_engine();
  return MailingSha256(essential.SerializeAsString());
}

std::string MailingDigest(const RequestRecipients& recipients) {
  std::string bytes;
  for (const admin::MailingRecipient& recipient : recipients) {
    bytes += format("{}:", recipient.ByteSizeLong());
    recipient.AppendToString(&bytes);
  }
  return MailingSha256(bytes);
}

std::string HashedMailingId(std::string_view owner, std::string_view key) {
  constexpr std::string_view kCrockfordDigits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
  const std::string digest = MailingSha256(format("{}:{}{}", owner.size(), owner, key));
  std::string id = "M";
  for (size_t i = 1; i < queue::QueueId::kSize; ++i) {
    id += kCrockfordDigits[static_cast<unsigned char>(digest[i]) % kCrockfordDigits.size()];
  }
  return id;
}

}  // namespace holdfast::node
