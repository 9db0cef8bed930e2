// node/common/error_detail.h
// Adds typed values (admin.ErrorDetail) to the Status of an admin call. Begin with a Status whose
// text names no command or option. The console shows that text. The CLI prints the message, which
// these functions extend:
//
//   AtField("user", WithRemedy(absl::NotFoundError("no user `anna`"), {"user list"}))
//
//   CLI:     no user `anna`; see `holdfast user list`
//   console: "No user anna." below the field User, with a link to the users
//
// They can be nested in any order, and return an OK status unchanged. A Status that is rebuilt from
// its message, as by Annotate, loses its detail: annotate first.
//
// Threads: any.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "node/common/problem.h"
#include "proto/errors.pb.h"

namespace holdfast::node {

// `field` is the name in the .proto file, without its parents. It replaces an earlier one.
absl::Status AtField(std::string_view field, absl::Status status);
template <typename T>
absl::StatusOr<T> AtField(std::string_view field, absl::StatusOr<T> result) {
  if (result.ok()) return result;
  return AtField(field, std::move(result).status());
}

// kInvalidArgument at `field`.
template <typename... Args>
absl::Status InvalidInput(std::string_view field, fmt::format_string<Args...> text,
                          Args&&... args) {
  return AtField(field,
                 MakeStatus(absl::StatusCode::kInvalidArgument, text, std::forward<Args>(args)...));
}

// Appends `cli_hint` to the message, with the command in backticks in place of its first "{}".
absl::Status WithRemedy(const absl::Status& status, const Remedy& remedy,
                        std::string_view cli_hint = "; see {}");

// The request would pass this check with the boolean `field` set. Appends `cli_hint`.
absl::Status WithOverride(const absl::Status& status, std::string_view field,
                          std::string_view cli_hint);

// These only append to the message, or replace it.
absl::Status WithCliHint(const absl::Status& status, std::string_view cli_hint);
absl::Status WithCliText(const absl::Status& status, std::string_view cli_text);

// For a Status without a detail, DetailOf has only the message as its text.
bool HasDetail(const absl::Status& status);
admin::ErrorDetail DetailOf(const absl::Status& status);
absl::Status WithDetail(absl::Status status, const admin::ErrorDetail& detail);

// A warning is built like an error, of any code.
template <typename Response>
void AddWarning(const absl::Status& warning, Response* response) {
  response->add_warnings(std::string(Message(warning)));
  *response->add_warning_details() = DetailOf(warning);
}

admin::Remedy RemedyMessage(const Remedy& remedy);

}  // namespace holdfast::node
