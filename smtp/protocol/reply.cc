#include "smtp/protocol/reply.h"

#include <absl/strings/cord.h>
#include <fmt/compile.h>

#include <algorithm>
#include <charconv>

#include "base/check.h"
#include "base/status.h"
#include "base/text.h"
#include "base/utf8.h"

namespace holdfast::smtp {
namespace {

// RFC 5321 4.5.3.1.5: 512 octets with code and CRLF.
constexpr size_t kReplyLineBytesMax = 512;
constexpr char kRetryAfterPayload[] = "holdfast/retry_after";

// One to `digits_max` digits at `position`; -1 if there are none or more.
int ReadNumber(std::string_view text, size_t& position, size_t digits_max) {
  const size_t begin = position;
  while (position < text.size() && text[position] >= '0' && text[position] <= '9') ++position;
  const size_t digits = position - begin;
  if (digits == 0 || digits > digits_max) return -1;
  int value = 0;
  std::from_chars(text.data() + begin, text.data() + position, value);
  return value;
}

}  // namespace

std::string EnhancedCode::ToString() const {
  return fmt::format(FMT_COMPILE("{}.{}.{}"), class_digit, subject, detail);
}

std::optional<EnhancedCode> ParseEnhancedCode(std::string_view text, size_t* consumed) {
  size_t position = 0;
  EnhancedCode code;
  code.class_digit = ReadNumber(text, position, 1);
  if (code.class_digit != 2 && code.class_digit != 4 && code.class_digit != 5) return std::nullopt;
  for (int* part : {&code.subject, &code.detail}) {
    if (position >= text.size() || text[position] != '.') return std::nullopt;
    ++position;
    *part = ReadNumber(text, position, 3);
    if (*part < 0) return std::nullopt;
  }
  if (position < text.size() && text[position] != ' ') return std::nullopt;
  if (position < text.size()) ++position;
  if (consumed != nullptr) *consumed = position;
  return code;
}

std::string Printable(std::string_view text, size_t bytes_max) {
  std::string shown;
  shown.reserve(std::min(text.size(), bytes_max));
  const auto is_plain = [](char c) { return c >= 0x20 && c < 0x7F; };
  while (!text.empty()) {
    const size_t plain = std::find_if_not(text.begin(), text.end(), is_plain) - text.begin();
    const size_t room = bytes_max - shown.size();
    shown.append(text.substr(0, std::min(plain, room)));
    text.remove_prefix(plain);
    if (plain > room || text.empty()) break;
    const size_t length = ControlCharacterBytes(text) == 0 ? Utf8CharacterBytes(text) : 0;
    const std::string_view piece = length == 0 ? std::string_view("?") : text.substr(0, length);
    if (shown.size() + piece.size() > bytes_max) break;
    shown.append(piece);
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return shown;
}

Reply::Reply(int code, EnhancedCode enhanced, std::string_view text)
    : code_(code), enhanced_(enhanced), lines_{std::string(text)} {
  HOLDFAST_CHECK(enhanced.class_digit == code / 100)
      << "reply " << code << " can't carry " << enhanced.ToString();
}

Reply::Reply(int code, EnhancedCode enhanced, RefusalReason reason, std::string_view text)
    : Reply(code, enhanced, text) {
  reason_ = reason;
}

Reply& Reply::SetReason(RefusalReason reason) {
  reason_ = reason;
  return *this;
}

Reply& Reply::SetRetryAfter(absl::Duration wait) {
  retry_after_ = wait;
  return *this;
}

Reply Reply::Plain(int code, std::string_view text) {
  Reply reply;
  reply.code_ = code;
  reply.lines_.emplace_back(text);
  return reply;
}

Reply& Reply::AddLine(std::string_view text) {
  lines_.emplace_back(text);
  return *this;
}

void Reply::AppendTo(std::string& out) const {
  for (size_t i = 0; i < lines_.size(); ++i) {
    const size_t begin = out.size();
    fmt::format_to(std::back_inserter(out), FMT_COMPILE("{}{}"), code_,
                   i + 1 < lines_.size() ? '-' : ' ');
    if (enhanced_) {
      fmt::format_to(std::back_inserter(out), FMT_COMPILE("{}.{}.{} "), enhanced_->class_digit,
                     enhanced_->subject, enhanced_->detail);
    }
    out += Printable(lines_[i], kReplyLineBytesMax - 2 - (out.size() - begin));
    out += "\r\n";
  }
}

std::string Reply::Format() const {
  std::string out;
  AppendTo(out);
  return out;
}

std::string Reply::ToString() const {
  std::string out = std::to_string(code_);
  if (enhanced_) out += " " + enhanced_->ToString();
  for (size_t i = 0; i < lines_.size(); ++i) {
    out += i == 0 ? " " : " / ";
    out += Printable(lines_[i], kReplyLineBytesMax);
  }
  return out;
}

absl::Status WithRetryAfter(absl::Status error, absl::Duration wait) {
  error.SetPayload(kRetryAfterPayload, absl::Cord(absl::FormatDuration(wait)));
  return error;
}

absl::Duration RetryAfter(const absl::Status& error) {
  const auto payload = error.GetPayload(kRetryAfterPayload);
  absl::Duration wait;
  return payload && absl::ParseDuration(std::string(*payload), &wait) ? wait : absl::ZeroDuration();
}

Reply ReplyForSubmission(const absl::Status& status, std::string_view queue_id) {
  switch (status.code()) {
    case absl::StatusCode::kOk:
    case absl::StatusCode::kAlreadyExists:
      return Reply(250, {2, 0, 0}, fmt::format(FMT_COMPILE("Ok: queued as {}"), queue_id));
    case absl::StatusCode::kUnavailable:
      return Reply(451, {4, 3, 2}, RefusalReason::kNotReady,
                   "Service unavailable, message not queued; try again later");
    case absl::StatusCode::kResourceExhausted:
      return Reply(452, {4, 3, 1}, RefusalReason::kNoRoom,
                   "Insufficient system storage; try again later");
    case absl::StatusCode::kOutOfRange:
      return Reply(450, {4, 7, 1}, RefusalReason::kLimits, Message(status))
          .SetRetryAfter(RetryAfter(status));
    case absl::StatusCode::kInvalidArgument:
      return Reply(554, {5, 6, 0}, RefusalReason::kContent, "Message refused");
    case absl::StatusCode::kDeadlineExceeded:
      return Reply(451, {4, 3, 0}, RefusalReason::kFailed,
                   "Timed out while queueing the message; try again later");
    default:
      return Reply(451, {4, 3, 0}, RefusalReason::kFailed,
                   "Local error, message not queued; try again later");
  }
}

}  // namespace holdfast::smtp
