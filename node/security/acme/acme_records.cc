#include "node/security/acme/acme_records.h"

#include "node/security/acme/acme_keys.h"

namespace holdfast::node {

record::AcmeAccount AcmeAccountOf(const RecordSnapshot& records) {
  record::AcmeAccount account;
  const RecordRow* const row = records.Find(kAcmeKind, kAcmeAccountName);
  if (row != nullptr && !account.ParseFromString(RecordStore::OpenPart(*row))) account.Clear();
  return account;
}

absl::StatusOr<RecordEdit> AcmeEditOf(const RecordStore& store, const RecordSnapshot& records,
                                      std::string_view kind, std::string_view name) {
  RecordEdit edit;
  edit.kind = kind;
  edit.name = name;
  const RecordRow* const row = records.Find(kind, name);
  if (row == nullptr) return edit;
  edit.expected_version = row->version;
  edit.open = RecordStore::OpenPart(*row);
  if (RecordStore::HasSecret(*row)) {
    HOLDFAST_ASSIGN_OR_RETURN(edit.secret, store.Secret(*row));
  }
  return edit;
}

std::optional<std::string> AcmeChallengeResponse(const RecordSnapshot& records,
                                                 std::string_view token) {
  const record::AcmeAccount account = AcmeAccountOf(records);
  if (!account.enabled() || !IsBase64Url(token)) return std::nullopt;
  return format("{}.{}", token, account.thumbprint());
}

}  // namespace holdfast::node
