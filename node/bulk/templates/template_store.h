// node/bulk/templates/template_store.h
// TemplateStore keeps the users' stored templates in the replicated table "templates", with one
// list for each user. A new user does not get the list of a former one with the same name. Each
// call first waits until this node has applied what the control group has committed.
//
// Threads:  thread-safe. Calls block.
// Lifetime: everything in Parts outlives it.
// Errors:   kInvalidArgument: see stored_template.h. kNotFound: the user has no such template.
//           kFailedPrecondition: the feature level is too low, or the user has too many templates.
//           kUnavailable: no quorum, try again. kDeadlineExceeded: the outcome is unknown.
// Limits:   those of stored_template.h.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "node/bulk/templates/stored_template.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

class TableStore;

class TemplateStore {
 public:
  struct Parts : NodeEnv {
    TableStore& tables;
    std::function<absl::Status()> may_grow;  // Whether this node's disk may take more rows.
  };
  // Gets the stored template, or a new one with only its name and `is_new`. May be called again.
  using Edit = std::function<absl::Status(StoredTemplate& stored, bool is_new)>;

  explicit TemplateStore(Parts parts) : parts_(std::move(parts)) {}

  absl::StatusOr<StoredTemplate> Get(std::string_view user, std::string_view name) const;
  // Sorted by name, and without text and HTML.
  absl::StatusOr<std::vector<StoredTemplate>> List(std::string_view user) const;
  // For requests that send mail. While the control group has no leader, it uses this node's copy.
  TemplateLookup LookupFor(std::string user) const;

  // Returns what it has stored.
  absl::StatusOr<StoredTemplate> Change(std::string_view user, std::string_view name,
                                        bool provider_dialect, const Edit& edit,
                                        absl::Time deadline);
  absl::Status Remove(std::string_view user, std::string_view name, absl::Time deadline);

 private:
  absl::Status AwaitCurrent() const;
  std::string ListOf(std::string_view user) const;
  absl::StatusOr<StoredTemplate> GetHere(std::string_view user, std::string_view name) const;
  absl::StatusOr<StoredTemplate> TryChange(std::string_view user, const std::string& name,
                                           bool provider_dialect, const Edit& edit,
                                           absl::Time deadline);

  const Parts parts_;
};

// kNotFound.
absl::Status NoSuchTemplate(std::string_view name);
// Deletes the templates of a user who was removed. `id_scope`: that user's UserIdScope().
absl::Status DropTemplates(TableStore& tables, std::string_view id_scope, absl::Time deadline);

}  // namespace holdfast::node
