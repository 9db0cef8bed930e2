#include "node/admin/explain/route_question.h"

#include "node/config/written_names.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {

absl::StatusOr<std::string> ReadDestination(const std::string& text) {
  const auto read = smtp::ReadAddress(text);
  // All of it without an '@'.
  const std::string domain = read.ok() ? read->path.domain : text.substr(text.rfind('@') + 1);
  if (domain.starts_with('[')) return domain;
  if (std::optional<std::string> key = WrittenDomain(domain)) return *std::move(key);
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "invalid destination `{}`: expected a domain such as example.com", text);
}

absl::StatusOr<std::optional<std::string>> ReadSender(const std::string& text) {
  if (text.empty()) return std::optional<std::string>();
  if (text == "<>") return std::optional<std::string>("");
  if (const auto read = smtp::ReadAddress(text); read.ok())
    return std::optional(read->path.mailbox());
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "invalid sender `{}`: expected news@example.com, or \"<>\" for the null sender",
                    text);
}

}  // namespace holdfast::node
