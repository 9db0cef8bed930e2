#include "node/replication/records/stored_secret.h"

#include <memory>
#include <utility>
#include "node/common/error_detail.h"

namespace holdfast::node {

absl::StatusOr<LoginSecret> StoredSecret(const RecordStore& records, const std::string& name) {
  const std::shared_ptr<const RecordSnapshot> snapshot = records.Current();
  const RecordRow* const row = snapshot->Find("secret", name);
  if (row == nullptr) {
    return WithRemedy(MakeStatus(absl::StatusCode::kNotFound, "there is no secret `{0}`", name),
                      {"secret set", {std::string(name)}}, "; create it with {}");
  }
  HOLDFAST_ASSIGN_OR_RETURN(std::string value, records.Secret(*row));
  return LoginSecret{std::move(value), row->version};
}

absl::Status ReplaceSecret(RecordStore& records, const std::string& name, uint64_t version,
                           const std::string& value, absl::Time deadline) {
  const std::shared_ptr<const RecordSnapshot> snapshot = records.Current();
  const RecordRow* const row = snapshot->Find("secret", name);
  if (row == nullptr || row->version != version) {
    return absl::AbortedError("the secret has changed");
  }
  RecordEdit edit;
  edit.kind = "secret";
  edit.name = name;
  edit.expected_version = version;
  edit.open = RecordStore::OpenPart(*row);
  edit.secret = value;
  return records.Change({std::move(edit)},
                        {kTokenServerActor, "secret set", "it replaced the refresh token", name},
                        deadline);
}

}  // namespace holdfast::node
