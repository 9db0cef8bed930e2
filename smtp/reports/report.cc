#include "smtp/reports/report.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "smtp/mime/header_fields.h"
#include "smtp/mime/mime_reader.h"
#include "smtp/mime/subject_text.h"
#include "smtp/protocol/address.h"
#include "smtp/reports/html_text.h"
#include "smtp/reports/text_bounce.h"

namespace holdfast::smtp {
namespace {

// "rfc822; jane@big.example" becomes "jane@big.example".
std::string WithoutType(const std::string& value) {
  const size_t semicolon = value.find(';');
  if (semicolon == std::string::npos) return value;
  const std::string_view type = Trimmed(std::string_view(value).substr(0, semicolon));
  if (type.contains(' ')) return value;
  return std::string(Trimmed(std::string_view(value).substr(semicolon + 1)));
}

std::string WithoutBrackets(const std::string& address) {
  const bool bracketed = address.starts_with('<') && address.ends_with('>');
  return bracketed ? address.substr(1, address.size() - 2) : address;
}

// In lower case, and without a comment that follows.
std::string Keyword(std::string_view value) {
  return ToLowerAscii(value.substr(0, value.find_first_of(" (;")));
}

std::string FromQuotedPrintable(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const std::string_view next = text[i] == '=' ? text.substr(i + 1, 2) : "";
    if (next == "\r\n") {
      i += 2;
    } else if (next.size() == 2 && HexDigitValue(next[0]) >= 0 && HexDigitValue(next[1]) >= 0) {
      out.push_back(static_cast<char>(HexDigitValue(next[0]) * 16 + HexDigitValue(next[1])));
      i += 2;
    } else {
      out.push_back(text[i]);
    }
  }
  return out;
}

std::string FromBase64(std::string text) {
  std::erase_if(text, [](char c) { return !absl::ascii_isalnum(c) && c != '+' && c != '/'; });
  // A truncated part may end with one digit, which encodes no octet.
  if (text.size() % 4 == 1) text.pop_back();
  std::string out;
  if (!absl::Base64Unescape(text, &out)) out.clear();
  return out;
}

std::string_view HeaderSectionOf(std::string_view message) {
  message = message.substr(std::min(message.find_first_not_of("\r\n"), message.size()));
  return message.substr(0, std::min(message.find("\r\n\r\n"), message.find("\n\n")));
}

// Collects the first part of each kind that a report has.
class ReportParts final : public MimeVisitor {
 public:
  // `unwrap`: the first attached message is read as if it were the outermost.
  ReportParts(std::string_view content, bool unwrap) : unwrap_(unwrap) {
    MimeReader reader(*this);
    reader.Feed(content);
    reader.Finish();
  }

  std::string explanation;
  std::string html;
  std::string preamble;  // Of a multipart without delimiters: its whole body.
  std::string status;
  std::string feedback;
  std::string original;

 private:
  void OnHeader(bool of_message, size_t levels) override {
    const bool outermost = std::exchange(first_header_, false);
    in_preamble_ = outermost;
    preamble.clear();
    if (of_message && !outermost && std::exchange(unwrap_, false)) {
      explanation.clear();
      html.clear();
      return;
    }
    if (attached_at_ && !of_message && levels <= *attached_at_) attached_at_.reset();
    in_original_header_ = of_message && !outermost && !attached_at_ && original.empty();
    if (of_message && !outermost && !attached_at_) attached_at_ = levels;
  }

  void OnField(const FieldPiece& field) override {
    if (in_original_header_) Append(field.text, original);
  }

  void OnHeaderEnd(const PartFacts& facts) override {
    encoding_ = facts.encoding;
    target_ = attached_at_ || facts.shape != PartShape::kSingle ? nullptr : TargetOf(facts.type);
    if (target_ != nullptr && !target_->empty()) target_ = nullptr;
  }

  std::string* TargetOf(const MimeType& type) {
    const std::string& name = type.subtype;
    if (type.type.empty() || type.is("text", "plain")) return &explanation;
    if (name == "delivery-status" || name == "global-delivery-status") return &status;
    if (name == "feedback-report") return &feedback;
    // Some senders write "rfc822-header".
    if (name.starts_with("rfc822") || name == "global" || name == "global-headers") {
      return &original;
    }
    if (type.is("text", "html")) return &html;
    return type.type == "text" || type.type == "multipart" ? &explanation : nullptr;
  }

  void OnText(std::string_view text) override {
    if (target_ != nullptr) Append(text, *target_);
  }
  void OnLineEnd() override { OnText("\r\n"); }
  void OnBetween(std::string_view bytes) override {
    if (in_preamble_) Append(bytes, preamble);
  }

  void OnBodyEnd(bool /*last*/) override {
    if (target_ == nullptr) return;
    if (encoding_ == TransferEncoding::kQuotedPrintable) *target_ = FromQuotedPrintable(*target_);
    if (encoding_ == TransferEncoding::kBase64) *target_ = FromBase64(std::move(*target_));
    target_ = nullptr;
  }

  static void Append(std::string_view text, std::string& to) {
    to.append(text.substr(0, kReportPartBytesMax - to.size()));
  }

  bool unwrap_;
  bool first_header_ = true;
  bool in_preamble_ = false;
  bool in_original_header_ = false;
  std::optional<size_t> attached_at_;  // Inside an attached message: the multiparts around it.
  std::string* target_ = nullptr;
  TransferEncoding encoding_ = TransferEncoding::kSevenBit;
};

// Some servers omit the empty line between recipients, so a repeated field also begins the next.
std::vector<ReportedRecipient> ReadRecipients(std::string_view fields) {
  std::vector<ReportedRecipient> recipients;
  std::vector<std::string> seen;
  bool begins = true;
  while (true) {
    begins = begins || fields.starts_with("\r\n") || fields.starts_with('\n');
    const std::optional<HeaderField> field = TakeField(fields);
    if (!field) break;
    const std::string name = ToLowerAscii(field->name);
    const bool known = name == "final-recipient" || name == "original-recipient" ||
                       name == "action" || name == "status" || name == "remote-mta" ||
                       name == "diagnostic-code";
    if (!known) continue;
    if (std::exchange(begins, false) || std::find(seen.begin(), seen.end(), name) != seen.end()) {
      if (recipients.size() == kReportRecipientsMax) break;
      recipients.emplace_back();
      seen.clear();
    }
    seen.push_back(name);
    ReportedRecipient& recipient = recipients.back();
    const std::string value = ReportLine(field->text);
    if (name == "final-recipient") {
      recipient.final_recipient = WithoutBrackets(WithoutType(value));
    } else if (name == "original-recipient") {
      recipient.original_recipient = WithoutBrackets(WithoutType(value));
    } else if (name == "action") {
      recipient.action = Keyword(value);
    } else if (name == "status") {
      recipient.status = ParseEnhancedCode(Keyword(value)).value_or(EnhancedCode{});
      const size_t open = value.find('(');
      if (open != std::string::npos && value.ends_with(')')) {
        recipient.status_comment = value.substr(open + 1, value.size() - open - 2);
      }
    } else if (name == "remote-mta") {
      recipient.remote_mta = WithoutType(value);
    } else {
      recipient.diagnostic = WithoutType(value);
    }
  }
  std::erase_if(recipients, [](const ReportedRecipient& recipient) {
    return recipient.action.empty() && recipient.status.class_digit == 0;
  });
  return recipients;
}

std::string FirstValue(std::string_view header, std::string_view name) {
  std::vector<std::string> values = FieldValues(header, name);
  return values.empty() ? std::string() : std::move(values.front());
}

bool IsMultipartReport(std::string_view header) {
  return ParseContentType(FirstValue(header, "Content-Type")).is("multipart", "report");
}

bool IsFromMailerDaemon(std::string_view header) {
  return ToLowerAscii(FirstValue(header, "From")).contains("mailer-daemon@");
}

// If a report's declared boundary is not in its body, returns it with its first delimiter's.
std::optional<std::string> WithActualBoundary(std::string_view content) {
  const std::string_view header = HeaderSectionOf(content);
  const size_t start = content.find("\n--", header.size());
  if (!IsMultipartReport(header) || start == std::string_view::npos) return std::nullopt;
  const std::string_view body = content.substr(start + 1);
  const std::string declared = ParseContentType(FirstValue(header, "Content-Type")).boundary;
  if (body.contains(format("--{}", declared))) return std::nullopt;
  return format("Content-Type: multipart/report; boundary=\"{}\"\r\n\r\n{}",
                Trimmed(body.substr(0, body.find('\n')).substr(2)), body);
}

ReportParts FindReportParts(std::string_view content) {
  ReportParts parts(content, /*unwrap=*/false);
  if (!parts.status.empty() || !parts.feedback.empty()) return parts;
  if (const std::optional<std::string> repaired = WithActualBoundary(content)) {
    ReportParts found(*repaired, /*unwrap=*/false);
    // Otherwise that line was no delimiter.
    if (!found.status.empty() || !found.feedback.empty() || !found.original.empty()) return found;
  }
  // Some gateways attach an inner server's DSN to their own message. It is not returned mail of
  // ours: a DSN that we relay has the null sender, and so gets no return path.
  if (IsFromMailerDaemon(HeaderSectionOf(content)) && IsFromMailerDaemon(parts.original) &&
      IsMultipartReport(parts.original)) {
    return {content, /*unwrap=*/true};
  }
  return parts;
}

// The texts that may explain a report, the most reliable first; at least one.
std::vector<std::string> TextsOf(const ReportParts& parts) {
  std::vector<std::string> texts = {parts.explanation, TextOfHtml(parts.html)};
  std::erase_if(texts, [](const std::string& text) { return Trimmed(text).empty(); });
  if (texts.empty()) texts.push_back(parts.preamble);
  return texts;
}

}  // namespace

std::vector<std::string> FieldValues(std::string_view header, std::string_view name) {
  std::vector<std::string> values;
  while (const std::optional<HeaderField> field = TakeField(header)) {
    if (EqualsIgnoreCase(field->name, name)) values.push_back(ReportLine(field->text));
  }
  return values;
}

Report ParseReport(std::string_view content, bool null_sender) {
  const ReportParts parts = FindReportParts(content);
  Report report;
  const std::string_view header = HeaderSectionOf(content);
  report.subject = ReportLine(SubjectText(header));
  const std::vector<std::string> texts = TextsOf(parts);
  report.explanation = texts.front();
  report.original_header = HeaderSectionOf(parts.original);
  report.feedback_type = Keyword(FirstValue(parts.feedback, "Feedback-Type"));
  if (!report.feedback_type.empty()) {
    report.kind = ReportKind::kFeedback;
    report.original_mail_from = WithoutBrackets(FirstValue(parts.feedback, "Original-Mail-From"));
    return report;
  }
  report.recipients = ReadRecipients(parts.status);
  for (size_t i = 0; i < texts.size() && report.recipients.empty(); ++i) {
    report.recipients = ReadTextBounce(header, texts[i], null_sender);
    if (!report.recipients.empty()) report.explanation = texts[i];
  }
  if (!report.recipients.empty()) {
    report.kind = ReportKind::kDeliveryStatus;
    report.envelope_id = FirstValue(parts.status, "Original-Envelope-Id");
  } else if (!FirstValue(report.original_header, "X-HmXmrOriginalRecipient").empty()) {
    // Microsoft's Junk Mail Reporting Program adds this field to the message that it attaches.
    report.kind = ReportKind::kFeedback;
    report.feedback_type = "abuse";
  }
  return report;
}

bool IsComplaint(const Report& report) {
  return report.feedback_type == "abuse" || report.feedback_type == "opt-out" ||
         report.feedback_type == "fraud";
}

}  // namespace holdfast::smtp
