#include "node/outbound/suppression/bulk_header.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "base/ascii.h"
#include "base/text.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

using HeaderFields = std::vector<smtp::DkimHeaderField>;
using FieldNames = std::initializer_list<std::string_view>;

constexpr std::string_view kListUnsubscribe = "list-unsubscribe";
constexpr std::string_view kListUnsubscribePost = "list-unsubscribe-post";
constexpr size_t kMailtoBytesMax = 990;  // It must fit into a line.

std::string ValueWithoutSpace(const smtp::DkimHeaderField& field) {
  std::string value(field.text.substr(field.text.find(':') + 1));
  std::erase_if(value, [](char c) { return absl::ascii_isspace(c); });
  return value;
}

bool HasAnyField(const HeaderFields& header, FieldNames names) {
  return std::any_of(header.begin(), header.end(), [names](const smtp::DkimHeaderField& field) {
    return std::find(names.begin(), names.end(), field.name) != names.end();
  });
}

// A signature that lists an absent field is broken by adding that field (RFC 6376 5.4).
bool IsAnyFieldSigned(const HeaderFields& header, FieldNames names) {
  for (const smtp::DkimHeaderField& field : header) {
    if (field.name != "dkim-signature" && field.name != "arc-message-signature") continue;
    const std::string tags = format(";{};", smtp::ToLowerAscii(ValueWithoutSpace(field)));
    const size_t tag = tags.find(";h=");
    if (tag == std::string::npos) continue;
    const size_t begin = tag + 3;
    const std::string listed = format(":{}:", tags.substr(begin, tags.find(';', begin) - begin));
    for (const std::string_view name : names) {
      if (listed.contains(format(":{}:", name))) return true;
    }
  }
  return false;
}

// The URIs of List-Unsubscribe that begin with `start`, with their angle brackets (RFC 2369 2).
std::vector<std::string> UnsubscribeUris(const HeaderFields& header, std::string_view start) {
  std::vector<std::string> uris;
  for (const smtp::DkimHeaderField& field : header) {
    if (field.name != kListUnsubscribe) continue;
    const std::string value = ValueWithoutSpace(field);
    const std::string lower = smtp::ToLowerAscii(value);
    for (size_t begin = lower.find(start); begin != std::string::npos;) {
      const size_t end = lower.find('>', begin);
      if (end == std::string::npos) break;
      uris.push_back(value.substr(begin, end + 1 - begin));
      begin = lower.find(start, end);
    }
  }
  return uris;
}

// RFC 8058 3.1.
bool HasOneClick(const HeaderFields& header) {
  const auto is_post = [](const smtp::DkimHeaderField& field) {
    return field.name == kListUnsubscribePost &&
           smtp::EqualsIgnoreCase(ValueWithoutSpace(field), "List-Unsubscribe=One-Click");
  };
  return std::any_of(header.begin(), header.end(), is_post) &&
         !UnsubscribeUris(header, "<https://").empty();
}

void AddOneClick(const RecipientTokens& tokens, const HeaderFields& header, BulkHeader* merged) {
  merged->text += format("List-Unsubscribe: <{}>", tokens.link_from(smtp::FromDomain(header)));
  for (const std::string& uri : UnsubscribeUris(header, "<mailto:")) {
    if (uri.size() <= kMailtoBytesMax) merged->text += format(",\r\n {}", uri);
  }
  merged->text += "\r\nList-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n";
  if (!HasAnyField(header, {kListUnsubscribe, kListUnsubscribePost})) return;
  for (const smtp::DkimHeaderField& field : header) {
    merged->replaced_bytes += field.text.size();
    if (field.name != kListUnsubscribe && field.name != kListUnsubscribePost) {
      merged->text += field.text;
    }
  }
}

}  // namespace

BulkHeader MergeBulkHeader(const RecipientTokens& tokens, const HeaderFields& header, bool signs) {
  const auto may_change = [&header, signs](FieldNames names) {
    if (!IsAnyFieldSigned(header, names)) return true;
    return signs && smtp::SelectFields(header, smtp::Stamps::kKept, /*bulk=*/true).ok();
  };
  const auto may_add = [&](FieldNames names) {
    return !HasAnyField(header, names) && may_change(names);
  };
  BulkHeader merged;
  if (may_add({"feedback-id"})) merged.text = tokens.feedback_id;
  merged.has_our_cfbl = !tokens.cfbl.empty() && may_add({"cfbl-address", "cfbl-feedback-id"});
  if (merged.has_our_cfbl) merged.text += tokens.cfbl;
  if (tokens.link_from == nullptr || HasOneClick(header)) return merged;
  merged.lacks_one_click = !may_change({kListUnsubscribe, kListUnsubscribePost});
  if (!merged.lacks_one_click) AddOneClick(tokens, header, &merged);
  return merged;
}

}  // namespace holdfast::node
