#include "ops/sendmail/message_builder.h"

#include <algorithm>
#include <set>
#include <utility>

#include "smtp/mime/address_fields.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/data_framing.h"

namespace holdfast::sendmail {
namespace {

constexpr std::string_view kCrLf = "\r\n";
constexpr std::string_view kResent = "resent-";
constexpr size_t kInvalidRecipientsMax = 50;
constexpr size_t kInvalidRecipientBytesMax = 200;

std::string WithCrLf(std::string_view text) {
  std::string plain;
  plain.reserve(text.size() + text.size() / 32);
  smtp::ContentScanner scanner(smtp::BareLineEnds::kNormalise);
  scanner.Feed(text, &plain);
  scanner.Finish(&plain);
  if (scanner.facts().nul) std::replace(plain.begin(), plain.end(), '\0', ' ');
  return plain;
}

// Whether the line starts with "Name:" (RFC 5322 2.2).
bool IsFieldLine(std::string_view line) {
  size_t at = 0;
  while (at < line.size() && line[at] > ' ' && line[at] < 0x7f && line[at] != ':') ++at;
  if (at == 0) return false;
  while (at < line.size() && (line[at] == ' ' || line[at] == '\t')) ++at;
  return at < line.size() && line[at] == ':';
}

struct Parts {
  std::string_view header;  // Whole fields.
  std::string_view body;
};

// The header ends at an empty line, or before the first line that is not a field.
Parts Divide(std::string_view content) {
  // Skip an mbox separator line.
  if (content.starts_with("From ") || content.starts_with(">From ")) {
    const size_t end = content.find(kCrLf);
    content = end == std::string_view::npos ? "" : content.substr(end + kCrLf.size());
  }
  size_t at = 0;
  while (at < content.size()) {
    const size_t end = content.find(kCrLf, at);
    const std::string_view line = content.substr(at, end - at);
    if (line.empty()) return {content.substr(0, at), content.substr(end + kCrLf.size())};
    const bool goes_on = at > 0 && (line[0] == ' ' || line[0] == '\t');
    if (!goes_on && !IsFieldLine(line)) break;
    at = end == std::string_view::npos ? content.size() : end + kCrLf.size();
  }
  return {content.substr(0, at), content.substr(at)};
}

// "root <>" is what a script writes if its variable for the address is empty. It names root.
smtp::AddressList ReadGivenAddresses(std::string_view text) {
  constexpr std::string_view kNothing = "<> \t\r\n";
  smtp::AddressList list = smtp::ReadAddressList(text);
  const size_t begin = text.find_first_not_of(kNothing);
  if (!list.addresses.empty() || begin == std::string_view::npos) return list;
  smtp::AddressList inner =
      smtp::ReadAddressList(text.substr(begin, text.find_last_not_of(kNothing) + 1 - begin));
  return inner.addresses.empty() ? list : inner;
}

// Returns the entry on one line, of limited length, and in UTF-8.
std::string PrintableEntry(std::string_view entry) {
  std::string text(entry.substr(0, kInvalidRecipientBytesMax));
  const bool is_utf8 = smtp::IsValidUtf8(text);
  for (char& c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ' || byte == 0x7f) c = ' ';
    if (byte > 0x7f && !is_utf8) c = '?';
  }
  return text;
}

// "root@localhost" means this machine's root, and would mean another machine's at the next hop.
std::string WithoutLocalhost(std::string address) {
  const size_t at = address.rfind('@');
  if (at == std::string::npos) return address;
  const std::string domain = smtp::ToLowerAscii(std::string_view(address).substr(at + 1));
  if (domain == "localhost" || domain == "localhost.localdomain") address.resize(at);
  return address;
}

class Writer {
 public:
  Writer(const Options& options, const CallerFacts& facts) : options_(options), facts_(facts) {}

  BuiltMessage Write(std::string_view text) {
    const std::string content = WithCrLf(text);
    const Parts parts = Divide(content);
    for (const std::string& recipient : options_.recipients) {
      const auto own = options_.parameters_by_recipient.find(recipient);
      TakeRecipients(recipient, own == options_.parameters_by_recipient.end()
                                    ? options_.recipient_parameters
                                    : own->second);
    }
    ReadSender();
    CopyFields(parts.header);
    if (message_.problem.empty() && message_.recipients.empty())
      message_.problem = WhyNoRecipient();
    AddMissingFields();
    message_.content = std::move(header_);
    message_.content += kCrLf;
    message_.content += parts.body;
    if (!parts.body.empty() && !parts.body.ends_with(kCrLf)) message_.content += kCrLf;
    return std::move(message_);
  }

 private:
  std::string Own(std::string_view name) const { return std::string(name) + '@' + facts_.domain; }

  std::string WhyNoRecipient() const {
    if (!message_.invalid_recipients.empty()) {
      return "`" + message_.invalid_recipients.front() +
             "` is not a valid address; the message was not sent";
    }
    return options_.recipients_from_header ? "no recipients: To, Cc and Bcc contain no address"
                                           : "no recipients: name them as arguments, or use -t to "
                                             "read them from To, Cc and Bcc";
  }

  void TakeRecipients(std::string_view text, const std::string& parameters) {
    const auto add = [&](std::vector<std::string>& to, std::string recipient) {
      if (std::find(to.begin(), to.end(), recipient) != to.end()) return;
      if (!parameters.empty()) message_.recipient_parameters.emplace(recipient, parameters);
      to.push_back(std::move(recipient));
    };
    smtp::AddressList list = ReadGivenAddresses(text);
    for (smtp::ListedAddress& listed : list.addresses) {
      add(message_.recipients, WithoutLocalhost(std::move(listed.address)));
    }
    for (const std::string_view entry : list.odd) {
      if (message_.invalid_recipients.size() == kInvalidRecipientsMax) break;
      add(message_.invalid_recipients, PrintableEntry(entry));
    }
  }

  void ReadSender() {
    if (!options_.sender) {
      message_.sender = Own(facts_.account);
      return;
    }
    if (options_.sender->empty() || *options_.sender == "<>") return;
    const std::string& text = *options_.sender;
    smtp::AddressList list = ReadGivenAddresses(text);
    // An open comment, and words after the angle brackets, name no second sender.
    std::erase_if(list.odd, [](std::string_view entry) { return entry.starts_with('('); });
    const bool is_one_entry = std::ranges::count(text, '<') == 1 &&
                              text.find_first_of(",;", text.find('>')) == text.npos &&
                              !list.addresses.empty() &&
                              list.addresses.front().written.data() > &text[text.find('<')];
    if ((list.addresses.size() != 1 && !is_one_entry) || !list.odd.empty()) {
      message_.problem = "-f: `" + text + "` is not a valid address";
      return;
    }
    const smtp::ListedAddress& sender = list.addresses.front();
    message_.sender = sender.has_domain ? sender.address : Own(sender.address);
  }

  // A resent message goes to the recipients of its Resent- fields (RFC 5322 3.6.6). Each resending
  // prepends a block of them, so the first block applies.
  void CopyFields(std::string_view header) {
    const bool resent = IsResent(header);
    for (std::string_view rest = header; const auto field = smtp::TakeField(rest);)
      signed_.merge(smtp::NamesSignedBy(*field));
    bool block_ended = false;
    std::vector<std::string> seen;
    while (!header.empty()) {
      const std::string_view before = header;
      const std::optional<smtp::HeaderField> field = smtp::TakeField(header);
      if (!field) break;
      const std::string name = smtp::ToLowerAscii(field->name);
      const bool of_resent = name.starts_with(kResent);
      if (of_resent) {
        block_ended = block_ended || std::find(seen.begin(), seen.end(), name) != seen.end();
      } else {
        block_ended = block_ended || !seen.empty();
      }
      if (of_resent) seen.push_back(name);
      const std::string_view plain =
          of_resent ? std::string_view(name).substr(kResent.size()) : std::string_view(name);
      const bool recipients = plain == "to" || plain == "cc" || plain == "bcc";
      if (recipients && options_.recipients_from_header && of_resent == resent &&
          !(of_resent && block_ended)) {
        TakeRecipients(field->text, options_.recipient_parameters);
      }
      Note(name);
      if (plain == "bcc") continue;
      CopyField(name, *field, before.substr(0, before.size() - header.size()));
    }
    if (!header_.empty() && !header_.ends_with(kCrLf)) header_ += kCrLf;
  }

  static bool IsResent(std::string_view header) {
    while (const std::optional<smtp::HeaderField> field = smtp::TakeField(header)) {
      const std::string name = smtp::ToLowerAscii(field->name);
      if (name == "resent-to" || name == "resent-cc" || name == "resent-bcc") return true;
    }
    return false;
  }

  void Note(std::string_view name) {
    has_from_ = has_from_ || name == "from";
    has_date_ = has_date_ || name == "date";
    has_message_id_ = has_message_id_ || name == "message-id";
  }

  // Copies the field, and qualifies bare names with this machine's domain.
  void CopyField(const std::string& name, const smtp::HeaderField& field, std::string_view whole) {
    const std::optional<std::string> value = smtp::QualifiedValue(field, facts_.domain);
    if (value && !signed_.contains(name)) {
      header_.append(field.name).append(": ").append(*value).append(kCrLf);
    } else {
      header_ += whole;
    }
  }

  void AddMissingFields() {
    if (!has_date_) header_ += "Date: " + facts_.date + "\r\n";
    if (!has_message_id_) header_ += "Message-ID: <" + Own(facts_.unique) + ">\r\n";
    if (has_from_) return;
    const std::string address = message_.sender.empty() ? Own(facts_.account) : message_.sender;
    const std::string& name =
        options_.full_name.empty() && !options_.sender ? facts_.full_name : options_.full_name;
    header_ += "From: " + (name.empty() ? "" : smtp::NamePhrase(name) + " ") + "<" +
               smtp::WriteMailbox({address, true}) + ">\r\n";
  }

  const Options& options_;
  const CallerFacts& facts_;
  BuiltMessage message_;
  std::string header_;
  std::set<std::string> signed_;
  bool has_from_ = false;
  bool has_date_ = false;
  bool has_message_id_ = false;
};

}  // namespace

BuiltMessage BuildMessage(const Options& options, const CallerFacts& facts, std::string_view text) {
  return Writer(options, facts).Write(text);
}

size_t FindLoneDot(std::string_view text, size_t scanned) {
  // The line may have begun in the part that was already searched.
  size_t at = scanned < 3 ? 0 : text.rfind('\n', scanned - 1) + 1;
  for (; at < text.size(); at = text.find('\n', at) + 1) {
    const std::string_view rest = text.substr(at);
    if (rest.starts_with(".\n") || rest.starts_with(".\r\n")) return at;
    if (!rest.contains('\n')) break;
  }
  return std::string_view::npos;
}

}  // namespace holdfast::sendmail
