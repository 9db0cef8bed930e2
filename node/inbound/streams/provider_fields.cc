#include "node/inbound/streams/provider_fields.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "node/config/mail_rules.h"
#include "node/inbound/api/message_submitter.h"
#include "node/inbound/streams/stream_fields.h"
#include "smtp/mime/address_fields.h"
#include "smtp/mime/header_fields.h"
#include "smtp/mime/trace_header.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kControlFieldsMax = 100;
// As for requests by HTTP.
constexpr size_t kFieldTagsMax = 16;
constexpr size_t kFieldTagBytesMax = 255;
constexpr size_t kFieldMetadataBytesMax = 8 << 10;

struct ProviderTraits {
  MailProvider provider;
  std::string_view name;
  std::string_view hosts;  // The end of its SMTP servers' names.
  std::string_view mark;   // A field that it adds to the mail that it sends.
};

constexpr ProviderTraits kProviderTraits[] = {
    {MailProvider::kMailgun, "Mailgun", ".mailgun.org", "X-Mailgun-Sid"},
    {MailProvider::kSendGrid, "SendGrid", ".sendgrid.net", "X-SG-EID"},
    {MailProvider::kPostmark, "Postmark", ".postmarkapp.com", "X-PM-Message-Id"},
    {MailProvider::kMandrill, "Mandrill", ".mandrillapp.com", "X-Mandrill-User"},
    {MailProvider::kSes, "SES", ".amazonaws.com", "X-SES-Outgoing"},
    {MailProvider::kSes, "SES", ".api.aws", "X-SES-Outgoing"},
    {MailProvider::kSparkPost, "SparkPost", ".sparkpostmail.com", "X-MSFBL"},
    {MailProvider::kMailjet, "Mailjet", ".mailjet.com", "X-MJ-Mid"},
};

struct ScannedHeader {
  struct Control {
    MailProvider provider;
    smtp::HeaderField field;
    size_t begin;
    size_t end;
  };
  std::vector<Control> controls;
  std::string_view listmonk_campaign;
  bool is_forwarded = false;
};

ScannedHeader ScanForControls(std::string_view content) {
  ScannedHeader header;
  for (std::string_view rest = content; StartsWithField(rest);) {
    const size_t begin = content.size() - rest.size();
    const std::optional<smtp::HeaderField> field = smtp::TakeField(rest);
    if (!field) break;
    for (const ProviderTraits& traits : kProviderTraits) {
      header.is_forwarded |= smtp::EqualsIgnoreCase(field->name, traits.mark);
    }
    if (const std::optional<MailProvider> provider = ProviderOfField(field->name)) {
      header.controls.push_back({*provider, *field, begin, content.size() - rest.size()});
    } else if (smtp::EqualsIgnoreCase(field->name, "X-Listmonk-Campaign")) {
      header.listmonk_campaign = Trimmed(field->text);
    }
  }
  return header;
}

std::string RoutedAs(const smtp::EnvelopeRecipient& one, const PolicySnapshot& policy) {
  return policy.DestinationOf(format("{}@{}", one.local_part, one.domain), one.destination);
}

size_t RecipientsRoutedTo(MailProvider provider, const smtp::Envelope& envelope,
                          const PolicySnapshot& policy) {
  return static_cast<size_t>(std::ranges::count_if(envelope.recipients, [&](const auto& one) {
    return LeadsToProvider(policy.FirstRouteFor(RoutedAs(one, policy), envelope.reverse_path),
                           provider);
  }));
}

// Also for forwarded mail, because any client can add a provider's mark.
absl::Status CheckRecipientFields(const ScannedHeader& header, const smtp::Envelope& envelope,
                                  const PolicySnapshot& policy) {
  const std::string& original = envelope.rules.original_sender;
  const smtp::ClientFacts& client = envelope.client;
  const MatchingRules rules(
      policy.settings(),
      {.address = client.address, .user = client.auth_user, .listener = client.listener.address},
      MailboxPath(original.empty() ? envelope.reverse_path : original));
  if (rules.FirstRestriction() == nullptr) return absl::OkStatus();
  std::set<const RouteSettings*> routes;
  for (const smtp::EnvelopeRecipient& one : envelope.recipients) {
    const RouteSettings& first = policy.FirstRouteFor(RoutedAs(one, policy), envelope.reverse_path);
    routes.insert({&first, first.fallback ? first.fallback.get() : &first});
  }
  for (const ScannedHeader::Control& one : header.controls) {
    const auto reads_it = [&one](const RouteSettings* route) {
      return LeadsToProvider(*route, one.provider);
    };
    if (std::ranges::none_of(routes, reads_it)) continue;
    HOLDFAST_RETURN_IF_ERROR(CheckFieldAgainstRules(
        one.field.name, EffectOfField(one.field.name, one.field.text), rules));
  }
  return absl::OkStatus();
}

absl::Status CheckFieldOptions(std::string_view name, const ProviderOptions& options,
                               absl::Time now) {
  const auto is_valid = [](const std::string& tag) {
    return tag.size() <= kFieldTagBytesMax && std::ranges::none_of(tag, absl::ascii_iscntrl);
  };
  if (options.tags.size() > kFieldTagsMax || !std::ranges::all_of(options.tags, is_valid)) {
    return BadParameter(name, format("a message has at most {} tags of {} printable characters",
                                     kFieldTagsMax, kFieldTagBytesMax));
  }
  if (JsonObjectOf(options.metadata).size() > kFieldMetadataBytesMax) {
    return BadParameter(name,
                        format("the values are larger than {} KiB", kFieldMetadataBytesMax >> 10));
  }
  if (options.send_at > now + kSendAtAheadMax) {
    return BadParameter(name, "the time is more than 30 days ahead");
  }
  return absl::OkStatus();
}

void ReplaceDateField(absl::Time date, std::string& content) {
  for (std::string_view rest = content; StartsWithField(rest);) {
    const size_t begin = content.size() - rest.size();
    const std::optional<smtp::HeaderField> field = smtp::TakeField(rest);
    if (!field) return;
    if (!smtp::EqualsIgnoreCase(field->name, "Date")) continue;
    content.replace(begin, content.size() - rest.size() - begin,
                    format("Date: {}\r\n", smtp::Rfc5322Date(date)));
    return;
  }
}

}  // namespace

absl::StatusOr<ProviderFields> TakeProviderFields(std::string_view content,
                                                  const smtp::Envelope& envelope,
                                                  const PolicySnapshot& policy) {
  const ScannedHeader header = ScanForControls(content);
  if (!header.controls.empty())
    HOLDFAST_RETURN_IF_ERROR(CheckRecipientFields(header, envelope, policy));
  ProviderFields fields;
  if (header.is_forwarded) return fields;
  fields.listmonk_campaign = smtp::Printable(header.listmonk_campaign, kCampaignBytesMax);
  if (header.controls.empty()) return fields;
  std::set<std::string> signed_names;
  for (std::string_view rest = content; StartsWithField(rest);) {
    if (const auto field = smtp::TakeField(rest)) signed_names.merge(smtp::NamesSignedBy(*field));
  }
  std::map<MailProvider, size_t> routed;
  size_t copied = 0;
  size_t read = 0;
  for (const auto& [provider, field, begin, end] : header.controls) {
    if (!routed.contains(provider))
      routed[provider] = RecipientsRoutedTo(provider, envelope, policy);
    if (routed[provider] == envelope.recipients.size()) {
      if (EffectOfField(field.name, field.text) != FieldEffect::kLabel)
        fields.providers.insert(ProviderName(provider));
      continue;
    }
    if (++read > kControlFieldsMax) {
      return BadParameter(field.name, format("there are over {} such fields", kControlFieldsMax));
    }
    HOLDFAST_RETURN_IF_ERROR(ReadProviderField(field.name, field.text, &fields.options));
    HOLDFAST_RETURN_IF_ERROR(CheckFieldOptions(field.name, fields.options, envelope.received));
    if (routed[provider] > 0 || signed_names.contains(smtp::ToLowerAscii(field.name))) continue;
    if (!fields.content) fields.content.emplace().reserve(content.size());
    fields.content->append(content.substr(copied, begin - copied));
    copied = end;
  }
  if (fields.content) fields.content->append(content.substr(copied));
  const absl::Time send_at = fields.options.send_at.value_or(envelope.received);
  if (send_at > envelope.received && !signed_names.contains("date")) {
    // Mail programs sort by this field, and SMTP libraries set it to the time of submission.
    if (!fields.content) fields.content.emplace(content);
    ReplaceDateField(std::max(send_at, envelope.release_at.value_or(send_at)), *fields.content);
  }
  return fields;
}

bool LeadsToProvider(const RouteSettings& route, MailProvider provider) {
  const std::string host = smtp::ToLowerAscii(route.host);
  if (route.keep_provider_fields) return true;
  // Amazon's customers have hosts in the same domains.
  if (provider == MailProvider::kSes && !host.contains("email-smtp")) return false;
  return std::ranges::any_of(kProviderTraits, [&](const ProviderTraits& traits) {
    return traits.provider == provider && host.ends_with(traits.hosts);
  });
}

std::string ProviderName(MailProvider provider) {
  return std::string(std::ranges::find(kProviderTraits, provider, &ProviderTraits::provider)->name);
}

std::string MissedProvider(const RouteSettings& route, const std::set<std::string>& providers) {
  for (const std::string& name : providers) {
    const auto* const traits = std::ranges::find(kProviderTraits, name, &ProviderTraits::name);
    if (traits == std::end(kProviderTraits) || !LeadsToProvider(route, traits->provider))
      return name;
  }
  return "";
}

absl::Status CheckFieldAgainstRules(std::string_view name, FieldEffect effect,
                                    const MatchingRules& rules) {
  const MailRule* const rule = rules.FirstRestriction();
  if (effect != FieldEffect::kRecipients || rule == nullptr) return absl::OkStatus();
  return BadParameter(name, format("it may name recipients, which the rule {} restricts; send one "
                                   "message for each recipient",
                                   rule->name));
}

}  // namespace holdfast::node
