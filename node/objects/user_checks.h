// node/objects/user_checks.h
// The rules for SMTP AUTH users and administrators' accounts.
// Threads: pure. Errors: they name their field (node/common/error_detail.h), and no secret.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>

#include "base/status.h"
#include "node/common/problem.h"
#include "proto/access.pb.h"
#include "proto/record.pb.h"
#include "proto/users.pb.h"

namespace holdfast::node {

absl::StatusOr<std::string> CheckedUserName(const std::string& text);
// Copies the fields that are set, in their stored form.
absl::Status TakeRights(const admin::UserRights& rights, record::User* user);
// As in UserRights.limit: "2000/1h".
std::string SendLimitText(uint32_t recipients, absl::Duration period);
absl::Status CheckUserPassword(const std::string& password);
// Refuses a new user, who would inherit `what` from a removed one.
absl::Status FormerUserError(std::string_view name, std::string_view what, const Remedy& remedy);

absl::StatusOr<std::string> CheckedAccountName(const std::string& text);
absl::Status CheckAccountRole(admin::AccessRole role);
// `count` includes the new account.
absl::Status CheckAccountCount(size_t count);

}  // namespace holdfast::node
