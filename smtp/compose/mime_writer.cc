#include "smtp/compose/mime_writer.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/utf8.h"
#include "smtp/compose/header_writer.h"
#include "smtp/compose/quoted_text.h"
#include "smtp/mime/content_conversion.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kPartColumnsMax = 76;
constexpr size_t kBase64LineOctets = 57;
constexpr size_t kBase64PieceOctets = 13'000 * kBase64LineOctets;  // Just under 1 MiB of lines.
constexpr size_t kPartLabelBytesMax = 255;
constexpr std::string_view kAnyOctets = "application/octet-stream";

constexpr std::pair<std::string_view, std::string_view> kTypeByExtension[] = {
    {".csv", "text/csv"},
    {".docx", "application/vnd.openxmlformats-officedocument.wordprocessingml.document"},
    {".gif", "image/gif"},
    {".htm", "text/html"},
    {".html", "text/html"},
    {".ics", "text/calendar"},
    {".jpeg", "image/jpeg"},
    {".jpg", "image/jpeg"},
    {".json", "application/json"},
    {".pdf", "application/pdf"},
    {".png", "image/png"},
    {".svg", "image/svg+xml"},
    {".txt", "text/plain"},
    {".webp", "image/webp"},
    {".xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"},
    {".xml", "application/xml"},
    {".zip", "application/zip"},
};

bool IsPrintableAscii(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= ' ' && c <= '~'; });
}

// RFC 2045 5.1.
bool IsMimeToken(std::string_view text) {
  return !text.empty() && text.find_first_of(" ()<>@,;:\\\"/[]?=") == std::string_view::npos;
}

absl::StatusOr<std::string> ContentTypeOf(const Attachment& attachment) {
  std::string_view type = Trimmed(attachment.content_type);
  if (type.empty()) {
    type = kAnyOctets;
    const std::string name = ToLowerAscii(attachment.filename);
    for (const auto& known : kTypeByExtension) {
      if (name.ends_with(known.first)) type = known.second;
    }
  }
  const std::string lower = ToLowerAscii(type);
  const std::string_view bare = Trimmed(std::string_view(lower).substr(0, lower.find(';')));
  const size_t slash = bare.find('/');
  if (type.size() > kPartLabelBytesMax || !IsPrintableAscii(type) ||
      slash == std::string_view::npos || !IsMimeToken(bare.substr(0, slash)) ||
      !IsMimeToken(bare.substr(slash + 1))) {
    return absl::InvalidArgumentError(
        format("content_type: {} is not a media type such as application/pdf", Excerpt(type)));
  }
  // These types must not be base64 (RFC 2045 6.4).
  if (bare.starts_with("multipart/") || bare.starts_with("message/")) type = kAnyOctets;
  const bool lacks_charset = bare.starts_with("text/") && !lower.contains("charset=") &&
                             !IsAscii(attachment.content) && IsUtf8(attachment.content);
  return format("{}{}", type, lacks_charset ? "; charset=utf-8" : "");
}

// RFC 2045 2.7.
bool IsSevenBitData(std::string_view text) {
  constexpr size_t kLineOctetsMax = 998;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find("\r\n"));
    if (line.size() > kLineOctetsMax || !IsAscii(line) || line.find('\0') != line.npos ||
        line.find('\r') != line.npos) {
      return false;
    }
    text.remove_prefix(std::min(line.size() + 2, text.size()));
  }
  return true;
}

// The content of a message/rfc822 part, which cannot be encoded as a whole (RFC 2046 5.2.1).
// Empty: the attachment is of another type, or cannot be converted.
std::string AttachedMessage(const Attachment& attachment) {
  const std::string_view type = attachment.content_type;
  if (!EqualsIgnoreCase(Trimmed(type.substr(0, type.find(';'))), "message/rfc822")) return "";
  std::string message = absl::StrReplaceAll(attachment.content, {{"\r\n", "\r\n"}, {"\n", "\r\n"}});
  if (IsSevenBitData(message)) return message;
  if (!message.ends_with("\r\n")) message += "\r\n";
  ContentPlanner planner(/*ascii_only=*/true);
  planner.Feed(message);
  const ContentPlan plan = planner.Finish();
  if (!plan.obstacle.empty()) return "";
  std::string converted;
  ContentConverter converter(plan);
  converter.Feed(message, converted);
  converter.Finish(converted);
  if (!IsSevenBitData(converted)) converted.clear();
  return converted;
}

// RFC 2183, and RFC 2231 for names that a quoted string would not preserve in every reader.
std::string FilenameParameter(std::string_view name) {
  if (name.empty()) return "";
  if (IsPrintableAscii(name) && name.find_first_of("\"\\?") == std::string_view::npos) {
    return format(";\r\n filename=\"{}\"", name);
  }
  std::string out = ";\r\n filename*=utf-8''";
  for (const char c : name) {
    if (absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '-' || c == '_') {
      out += c;
    } else {
      out.append(HexEscape('%', c).data(), 3);
    }
  }
  return out;
}

class PartWriter {
 public:
  PartWriter(std::string_view header, std::string_view seed) : seed_(seed), open_(header) {
    open_ += "MIME-Version: 1.0\r\n";
  }

  void BeginMultipart(std::string_view type) {
    BeginPart();
    boundaries_.push_back(format("=_{}_{}", boundaries_.size() + 1, seed_));
    open_ +=
        format("Content-Type: multipart/{};\r\n boundary=\"{}\"\r\n", type, boundaries_.back());
    EndHeader();
    first_ = true;
  }

  void EndMultipart() {
    open_ += format("\r\n--{}--\r\n", boundaries_.back());
    boundaries_.pop_back();
  }

  void Text(std::string_view subtype, std::string_view text) {
    BeginPart();
    open_ += format(
        "Content-Type: text/{}; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n",
        subtype);
    EndHeader();
    AppendQuotedText(text, open_);
    // A message ends with a line end. As a soft break, it adds nothing to the text.
    if (boundaries_.empty() && !open_.ends_with("\r\n")) open_ += "=\r\n";
  }

  void Encoded(const EncodedPart& part) {
    BeginPart();
    open_ += part.header;
    EndHeader();
    Flush();
    message_.pieces.insert(message_.pieces.end(), part.pieces.begin(), part.pieces.end());
  }

  RenderedMessage Finish() {
    Flush();
    for (const auto& piece : message_.pieces) message_.bytes += piece->size();
    return std::move(message_);
  }

 private:
  void BeginPart() {
    if (boundaries_.empty()) return;
    open_ += format("{}--{}\r\n", std::exchange(first_, false) ? "" : "\r\n", boundaries_.back());
  }
  void EndHeader() {
    open_ += "\r\n";
    if (message_.header_bytes == 0) message_.header_bytes = open_.size();
  }
  void Flush() {
    message_.pieces.push_back(std::make_shared<const std::string>(std::exchange(open_, "")));
  }

  const std::string_view seed_;
  std::string open_;  // The piece that is being written.
  std::vector<std::string> boundaries_;
  bool first_ = false;  // The innermost multipart has no part yet.
  RenderedMessage message_;
};

}  // namespace

absl::StatusOr<EncodedPart> EncodeAttachment(const Attachment& attachment) {
  HOLDFAST_RETURN_IF_ERROR(Annotate(CheckFieldText(attachment.filename), "filename"));
  if (attachment.filename.size() > kPartLabelBytesMax) {
    return absl::InvalidArgumentError(
        format("filename: the name is longer than {} bytes", kPartLabelBytesMax));
  }
  const std::string& id = attachment.content_id;
  if (id.size() > kPartLabelBytesMax || !IsPrintableAscii(id) ||
      id.find_first_of("<>") != std::string::npos) {
    return absl::InvalidArgumentError(format(
        "content_id: use at most {} ASCII characters, without angle brackets", kPartLabelBytesMax));
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::string type, ContentTypeOf(attachment));
  const std::string message = AttachedMessage(attachment);
  EncodedPart part;
  part.is_inline = !id.empty();
  part.header =
      format("Content-Type: {}\r\nContent-Transfer-Encoding: {}\r\nContent-Disposition: {}{}\r\n",
             message.empty() ? type : "message/rfc822", message.empty() ? "base64" : "7bit",
             part.is_inline ? "inline" : "attachment", FilenameParameter(attachment.filename));
  if (part.is_inline) part.header += format("Content-ID: <{}>\r\n", id);
  for (size_t at = 0; at < message.size(); at += kBase64PieceOctets) {
    part.pieces.push_back(std::make_shared<const std::string>(message, at, kBase64PieceOctets));
  }
  if (!message.empty()) return part;
  const std::string_view content = attachment.content;
  for (size_t at = 0; at < content.size(); at += kBase64PieceOctets) {
    const std::string encoded = Base64(content.substr(at, kBase64PieceOctets));
    std::string lines;
    lines.reserve(encoded.size() + encoded.size() / 32);
    for (size_t column = 0; column < encoded.size(); column += kPartColumnsMax) {
      lines.append(encoded, column, kPartColumnsMax).append("\r\n");
    }
    part.pieces.push_back(std::make_shared<const std::string>(std::move(lines)));
  }
  return part;
}

RenderedMessage WriteMessage(const MessageParts& parts, const std::vector<EncodedPart>& attachments,
                             std::string_view boundary_seed) {
  const auto is_related = [&](const EncodedPart& part) { return part.is_inline && parts.html; };
  const bool related = std::any_of(attachments.begin(), attachments.end(), is_related);
  const bool mixed = !std::all_of(attachments.begin(), attachments.end(), is_related);
  const bool alternative = parts.text && parts.html;
  PartWriter writer(parts.header, boundary_seed);
  if (mixed) writer.BeginMultipart("mixed");
  if (alternative) writer.BeginMultipart("alternative");
  if (parts.text) writer.Text("plain", *parts.text);
  if (related) writer.BeginMultipart("related; type=\"text/html\"");
  if (parts.html) writer.Text("html", *parts.html);
  if (!parts.text && !parts.html) writer.Text("plain", "");
  for (const EncodedPart& part : attachments) {
    if (is_related(part)) writer.Encoded(part);
  }
  if (related) writer.EndMultipart();
  if (alternative) writer.EndMultipart();
  for (const EncodedPart& part : attachments) {
    if (!is_related(part)) writer.Encoded(part);
  }
  if (mixed) writer.EndMultipart();
  RenderedMessage message = writer.Finish();
  message.utf8_headers = !IsAscii(parts.header);
  return message;
}

}  // namespace holdfast::smtp
