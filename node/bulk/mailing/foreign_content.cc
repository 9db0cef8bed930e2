#include "node/bulk/mailing/foreign_content.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>
#include <string_view>

#include "base/text.h"
#include "node/bulk/mailing/mailing_input.h"
#include "node/replication/control/features.h"
#include "smtp/compose/header_writer.h"

namespace holdfast::node {
namespace {

constexpr size_t kForeignTagBytesMax = 80;
constexpr size_t kNamedForeignTagsMax = 5;

struct ForeignSyntax {
  std::string_view open;
  std::string_view close;
};

// A bare %NAME% is left out, since percent-encoded URLs look the same.
constexpr ForeignSyntax kForeignSyntaxes[] = {
    {"*|", "|*"},               // Mailchimp
    {"*%7C", "%7C*"},           // The same in a link, after an HTML editor has encoded it.
    {"%recipient", "%"},        // Mailgun
    {"%unsubscribe", "%"},      // Mailgun
    {"%tag_unsubscribe", "%"},  // Mailgun
    {"<%", "%>"},               // SendGrid
    {"[%", "%]"},               // SendGrid
    {"{%", "%}"},               // Klaviyo, Brevo, Keila
    {"%%", "%%"},               // Salesforce
    {"[[", "]]"},               // Mailjet, Constant Contact
    {"{$", "}"},                // MailerLite
    {"{contactfield=", "}"},    // Mautic
    {"{unsubscribe_", "}"},     // Mautic
    {"[unsubscribe", "]"},      // Sendy, Campaign Monitor
    {"<unsubscribe", ">"},      // Sendy, Campaign Monitor
    {"%UNSUBSCRIBE", "%"},      // ActiveCampaign
    {"%FIRSTNAME", "%"},        // ActiveCampaign
};

// `found`: the place of each tag.
void FindForeignTags(std::string_view part, std::string_view text,
                     std::map<std::string_view, std::string>& found) {
  for (const auto& [open, close] : kForeignSyntaxes) {
    for (size_t at = text.find(open); at != text.npos && found.size() < kNamedForeignTagsMax;
         at = text.find(open, at + 1)) {
      const size_t end = text.substr(at, kForeignTagBytesMax).find(close, open.size());
      if (end == text.npos || (at > 0 && text[at - 1] == '{')) continue;
      const std::string_view tag = text.substr(at, end + close.size());
      if (tag.find('\n') != tag.npos || std::ranges::none_of(tag, absl::ascii_isalpha)) continue;
      if (!found.contains(tag)) {
        found[tag] = format("{}, line {}", part, std::ranges::count(text.substr(0, at), '\n') + 1);
      }
      at += tag.size() - 1;
    }
  }
}

}  // namespace

std::string ForeignTagsWarning(const admin::MailingContent& content) {
  if (content.no_mustache()) return "";
  std::map<std::string_view, std::string> found;
  FindForeignTags("from", content.from(), found);
  FindForeignTags("subject", content.subject(), found);
  FindForeignTags("text", content.text(), found);
  FindForeignTags("html", content.html(), found);
  for (const admin::MailingHeader& header : content.headers()) {
    FindForeignTags(header.name(), header.value(), found);
  }
  if (found.empty()) return "";
  std::string tags;
  for (const auto& [tag, place] : found) {
    tags += format("{}{} ({})", tags.empty() ? "" : ", ", smtp::Excerpt(tag), place);
  }
  return format(
      "merge tags of another product are sent as they are: {}; write variables as "
      "{{{{first_name}}}}, and the unsubscribe link as {{{{unsubscribe_url}}}}",
      tags);
}

}  // namespace holdfast::node
