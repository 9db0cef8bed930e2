#include "smtp/dkim/dkim_header.h"

#include <algorithm>

#include "base/characters.h"
#include "smtp/dkim/dkim_canonical.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kSignedFieldsMax = 50;

struct SignedName {
  std::string_view name;  // As written in h=.
  bool oversigned;        // Listed once more than it occurs.
  bool only_bulk = false;
};
constexpr SignedName kSignedNames[] = {
    {"From", true},
    {"Sender", false},
    {"Reply-To", true},
    {"To", true},
    {"Cc", true},
    {"Subject", true},
    {"Date", true},
    {"Message-ID", false},
    {"In-Reply-To", false},
    {"References", false},
    {"MIME-Version", false},
    {"Content-Type", true},
    {"Content-Transfer-Encoding", true},
    {"List-Id", false},
    {"List-Unsubscribe", false},
    {"List-Unsubscribe-Post", false},
    {"Feedback-ID", false, true},
    {"CFBL-Address", false, true},
    {"CFBL-Feedback-ID", false, true},
};

}  // namespace

bool DkimHeader::Feed(std::string_view bytes) {
  if (ended() || too_long()) return false;
  const size_t before = text_.size();
  text_.append(bytes.substr(0, kHeaderBytesMax + 1 - std::min(before, kHeaderBytesMax)));
  if (text_.starts_with("\r\n")) {
    end_ = 0;
  } else {
    const size_t found = text_.find("\r\n\r\n", before < 3 ? 0 : before - 3);
    if (found != std::string::npos) end_ = found + 2;
  }
  if (ended()) text_.resize(end_);
  return !ended() && !too_long();
}

std::vector<DkimHeaderField> DkimHeader::fields() const {
  std::vector<DkimHeaderField> fields;
  const std::string_view text = text_;
  for (size_t begin = 0; begin < text.size();) {
    size_t end = begin;
    do {
      end = text.find('\n', end);
      end = end == std::string_view::npos ? text.size() : end + 1;
    } while (end < text.size() && IsBlank(text[end]));
    const std::string_view field = text.substr(begin, end - begin);
    begin = end;
    std::string_view name = field.substr(0, std::min(field.find(':'), field.size()));
    while (!name.empty() && IsBlank(name.back())) name.remove_suffix(1);
    fields.push_back({ToLowerAscii(name), field});
  }
  return fields;
}

std::string FromDomain(const std::vector<DkimHeaderField>& fields) {
  const auto is_from = [](const DkimHeaderField& field) { return field.name == "from"; };
  if (std::count_if(fields.begin(), fields.end(), is_from) != 1) return "";
  const std::vector<std::string> addresses =
      FromAddresses(std::find_if(fields.begin(), fields.end(), is_from)->text);
  if (addresses.empty()) return "";
  const size_t at = addresses.back().rfind('@');
  if (at == std::string::npos) return "";
  std::string_view domain = std::string_view(addresses.back()).substr(at + 1);
  if (domain.ends_with('.')) domain.remove_suffix(1);
  std::string key = DomainKey(domain).value_or("");
  return key.starts_with('[') ? "" : key;
}

bool IsAmazonSes(std::string_view host) {
  return host.starts_with("email-smtp") && host.ends_with(".amazonaws.com");
}

Stamps StampsAt(std::string_view host) {
  return IsAmazonSes(host) ? Stamps::kReplaced : Stamps::kKept;
}

absl::StatusOr<SignedFields> SelectFields(const std::vector<DkimHeaderField>& fields, Stamps stamps,
                                          bool bulk) {
  SignedFields chosen;
  for (const SignedName& wanted : kSignedNames) {
    const std::string name = ToLowerAscii(wanted.name);
    const bool is_stamp = name == "date" || name == "message-id" || name == "feedback-id";
    if ((stamps == Stamps::kReplaced && is_stamp) || (wanted.only_bulk && !bulk)) continue;
    size_t found = 0;
    // RFC 6376 5.4.2: the last one first.
    for (auto field = fields.rbegin(); field != fields.rend(); ++field) {
      if (field->name != name) continue;
      chosen.names.push_back(wanted.name);
      chosen.canonical += RelaxedField(field->text);
      chosen.canonical += "\r\n";
      if (++found > kSignedFieldsMax) {
        return MakeStatus(absl::StatusCode::kInvalidArgument, "it has more than {} {} fields",
                          kSignedFieldsMax, wanted.name);
      }
    }
    if (wanted.oversigned) chosen.names.push_back(wanted.name);
  }
  return chosen;
}

}  // namespace holdfast::smtp
