// smtp/compose/message_template.h
// MessageTemplate is a Draft whose texts have been compiled to instructions (mustache.h). The node
// that accepts a mailing compiles it, checks each recipient, and stores Serialize(). Any node later
// calls Parse() and Render(), and gets the same bytes for the same arguments in every release.
//
// Subject, header values, display names, the addresses of Cc and Reply-To, text and HTML take
// variables. The From address and attachments do not. To is the recipient, so the draft has none.
//
// A name is looked up in the enclosing sections, the recipient's variables, the defaults, and last
// the built-in variables: `email` and `name` of the recipient, and `unsubscribe_url`.
//
// Threads: immutable, so thread-safe. Copies share their state.
// Limits:  the constants here and in draft.h, mustache.h and variables.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "smtp/compose/draft.h"
#include "smtp/compose/template_engine.h"

namespace holdfast::smtp {

inline constexpr size_t kTemplateBytesMax = 10 * 1024 * 1024;  // Serialized.
inline constexpr size_t kPlaceholdersMax = 1000;
inline constexpr size_t kPlaceholderBytesMax = 128;

struct TemplateOptions {
  // Permits {{{name}}} and {{&name}}, which insert a value into HTML without escaping it.
  bool allow_raw_html = false;
  // Values for recipients that lack them, in the form of variables.h.
  std::string defaults;
  // False: the texts are not Mustache, and only the strings below are replaced.
  bool mustache = true;
  // Each is replaced, unescaped, by the variable whose name is the whole string, such as
  // "%recipient.name%". It stays as it is for a recipient without that variable.
  std::vector<std::string> placeholders;
  // Each is replaced by the unsubscribe URL.
  std::vector<std::string> unsubscribe_placeholders;
  // As Mailgun and SendGrid read stored templates: a missing variable is empty, and `email` and
  // `name` are not built in. The placeholders are replaced too, and are escaped in HTML.
  bool provider_dialect = false;
  // Only with `provider_dialect`. Any engine needs renderer version 4.
  TemplateEngine engine = TemplateEngine::kNone;
};

struct TemplateRecipient {
  std::string_view address = {};
  std::string_view variables = {};  // See variables.h.
  // Empty: there is none. Check() needs only a URL of about the right length.
  std::string_view unsubscribe_url = {};
  Tracker tracker = {};  // Only for Render().
};

struct RenderedMessage {
  // The message, in order. The first piece holds the whole header section. Attachments are shared
  // with the template, in pieces of at most 1 MiB.
  std::vector<std::shared_ptr<const std::string>> pieces;
  uint64_t bytes = 0;
  uint64_t header_bytes = 0;  // Including the empty line.
  bool utf8_headers = false;  // An address needs SMTPUTF8. Otherwise the message is ASCII.

  std::string Joined() const;
};

struct RenderCost {
  size_t steps = 0;        // Instructions run, list items visited and names compared.
  size_t value_bytes = 0;  // What variables insert, with escapes.
};

class MessageTemplate {
 public:
  // Errors: kInvalidArgument, "html: line 12: ..."; see DraftErrorPointer().
  static absl::StatusOr<MessageTemplate> Compile(const Draft& draft,
                                                 const TemplateOptions& options);
  // Errors: kUnimplemented if a newer release wrote it, otherwise kInvalidArgument.
  static absl::StatusOr<MessageTemplate> Parse(std::string_view serialized);
  // Equal drafts and options give equal bytes.
  std::string Serialize() const;

  // The approximate size of the message, if Render() succeeds for this recipient. The time depends
  // on the tags and the values, not on the length of the template's text or attachments.
  // Errors: kInvalidArgument, "html: line 12: the variable "name" is missing; ...".
  // Adds its work to `*cost`, also after an error.
  absl::StatusOr<uint64_t> Check(const TemplateRecipient& recipient,
                                 RenderCost* cost = nullptr) const;
  // Errors: those of Check().
  absl::StatusOr<RenderedMessage> Render(const TemplateRecipient& recipient,
                                         const MessageStamp& stamp) const;
  // Only the header fields that come from the draft and the recipient. Errors: those of Check().
  absl::StatusOr<std::string> RenderFields(const TemplateRecipient& recipient) const;

  const std::string& from_address() const;
  // Whether a text refers to `unsubscribe_url`.
  bool uses_unsubscribe_url() const;
  // Whether the draft has a header field of this name, in any letter case.
  bool HasField(std::string_view name) const;
  // The approximate size of a rendered message, and of this object.
  uint64_t estimated_bytes() const;
  uint64_t memory_bytes() const;

  struct Compiled;

 private:
  explicit MessageTemplate(std::shared_ptr<const Compiled> compiled);

  std::shared_ptr<const Compiled> compiled_;
};

}  // namespace holdfast::smtp
