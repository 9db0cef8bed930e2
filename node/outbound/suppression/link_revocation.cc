#include "node/outbound/suppression/link_revocation.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "node/outbound/suppression/suppression_frontend.h"
#include "node/replication/records/record_store.h"
#include "node/replication/tables/table_store.h"
#include "node/security/auth/users.h"

namespace holdfast::node {
namespace {

absl::Time RevokedUntil(const RecordRow* row) {
  int64_t ms = 0;
  if (row == nullptr || !absl::SimpleAtoi(RecordStore::OpenPart(*row), &ms)) {
    return absl::InfinitePast();
  }
  return absl::FromUnixMillis(ms);
}

}  // namespace

absl::StatusOr<absl::Time> RevokeLinks(const SuppressionFrontend& frontend, const std::string& user,
                                       const ChangeNote& note, absl::Time deadline) {
  const SuppressionFrontend::Parts& parts = frontend.parts();
  const std::shared_ptr<const RecordSnapshot> records = parts.records.Current();
  if (!FindUser(*records, user)) {
    HOLDFAST_ASSIGN_OR_RETURN(const bool has_sent, HasOriginOf(parts.tables.reader(), user));
    if (!has_sent) {
      return MakeStatus(absl::StatusCode::kNotFound,
                        "there is no user {}, and no former one has sent mail with links", user);
    }
  }
  const absl::Time until =
      std::max(parts.clock.Now(), RevokedUntil(records->Find(kRevokedLinksKind, user)));
  RecordEdit edit = parts.record_store.EditOf(kRevokedLinksKind, user);
  edit.open = format("{}", absl::ToUnixMillis(until));
  HOLDFAST_RETURN_IF_ERROR(parts.record_store.Change({edit}, note, deadline));
  return until;
}

absl::Status RestoreLinks(const SuppressionFrontend& frontend, const std::string& user,
                          const ChangeNote& note, absl::Time deadline) {
  RecordStore& store = frontend.parts().record_store;
  RecordEdit edit = store.EditOf(kRevokedLinksKind, user);
  if (edit.expected_version == 0) {
    return MakeStatus(absl::StatusCode::kNotFound, "no links of the user {} are revoked", user);
  }
  edit.remove = true;
  return store.Change({edit}, note, deadline);
}

absl::StatusOr<bool> IsLinkRevoked(const SuppressionFrontend& frontend, const Token& token) {
  const std::shared_ptr<const RecordSnapshot> records = frontend.parts().records.Current();
  const auto covers = [&token](const RecordRow& row) {
    return token.queue_id.time() <= RevokedUntil(&row);
  };
  if (std::ranges::none_of(records->All(kRevokedLinksKind), covers)) return false;
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<MailOrigin> origin,
                            FindOrigin(frontend.parts().tables.reader(), token.origin_id));
  const RecordRow* const row = origin ? records->Find(kRevokedLinksKind, origin->owner) : nullptr;
  return row != nullptr && covers(*row);
}

}  // namespace holdfast::node
