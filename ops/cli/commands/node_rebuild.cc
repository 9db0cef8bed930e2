// `holdfast node rebuild`: has a node replace its store with a copy from the other nodes.
// `holdfast node delete-store`: deletes a store that a rebuild has kept.
#include <CLI/CLI.hpp>
#include <memory>
#include <type_traits>

#include "ops/cli/commands/commands.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/members.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

// Calls `method`, or has the node that answers pass `forwarded` on to the node `name`.
template <typename Method, typename Request, typename Response>
bool ChangeStore(Session& session, const std::string& name, Method method, const Request& request,
                 admin::NodeMaintainRequest forwarded, Response* response) {
  if (!session.options().timeout_is_given) session.AllowSeconds(120);  // For a drain.
  std::optional<uint64_t> other;
  if (!FindOtherNode(session, name, &other)) return false;
  if (!other) return session.Call(method, request, response);
  forwarded.set_node_id(*other);
  forwarded.set_reason(request.reason());
  admin::NodeMaintainResponse answer;
  if (!session.Call(&admin::Maintenance::Stub::NodeMaintain, forwarded, &answer)) return false;
  if constexpr (std::is_same_v<Response, admin::NodeDeleteStoreResponse>) {
    if (answer.has_warning()) response->set_warning(answer.warning());
  }
  return true;
}

// Asks if the store has mail that is not imported, or if its node cannot tell.
bool ConfirmStoreDeletion(Session& session, const std::string& name,
                          admin::NodeMaintainRequest request) {
  std::optional<uint64_t> other;
  admin::StatusResponse own;
  if (!FindOtherNode(session, name, &other) ||
      (!other && !session.Call(&admin::Admin::Stub::Status, {}, &own)))
    return false;
  request.set_node_id(other.value_or(own.node_id()));
  request.set_dry_run(true);
  admin::NodeMaintainResponse found;
  const grpc::Status status = session.Ask(&admin::Maintenance::Stub::NodeMaintain, request, &found);
  // The deletion itself reports a wrong name or a missing reason.
  if (status.ok() ? !found.has_warning()
                  : status.error_code() == grpc::StatusCode::NOT_FOUND || request.reason().empty())
    return true;
  session.out() << (status.ok() ? Shown(found.warning())
                                : "The node cannot tell whether the store's mail is imported")
                << ".\n";
  return Confirm(session, "Delete it");
}

void DeleteOldStore(Session& session, const CLI::App& verb, const std::string& name,
                    const admin::NodeDeleteStoreRequest& request) {
  admin::NodeMaintainRequest forwarded;
  forwarded.set_action(admin::NodeMaintainRequest::DELETE_STORE);
  forwarded.set_store(request.name());
  forwarded.set_reason(request.reason());
  const bool asks = ShouldAsk(session, verb);
  admin::NodeDeleteStoreResponse response;
  if ((asks && !ConfirmStoreDeletion(session, name, forwarded)) ||
      !ChangeStore(session, name, &admin::Maintenance::Stub::NodeDeleteStore, request, forwarded,
                   &response))
    return;
  if (response.has_warning() && !asks)
    session.err() << "warning: deleted although " << Shown(response.warning()) << '\n';
  if (session.json()) return session.PrintJson(response);
  session.out() << "the old store is deleted\n";
}

void AddDeleteStore(CLI::App& node, Session& session) {
  CLI::App* const verb =
      node.add_subcommand("delete-store", "Delete an old store that a rebuild has kept");
  const auto request = std::make_shared<admin::NodeDeleteStoreRequest>();
  verb->add_option("NAME", *request->mutable_name(), "as in the problem old_store")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  AddYesFlag(verb);
  verb->footer(
      "This cannot be undone. First import the mail that `holdfast overview` names\n"
      "(docs/runbooks/lost-node.md). Until then, a terminal gets a question and a script a "
      "warning.\n"
      "Examples:\n"
      "  holdfast node delete-store kept-before-rebuild-1 --reason 'its mail is imported'");
  session.OnOneNode(verb, [&session, verb, request](const std::string& name) {
    DeleteOldStore(session, *verb, name, *request);
  });
}

}  // namespace

void AddRebuild(CLI::App& node, Session& session) {
  CLI::App* const rebuild =
      node.add_subcommand("rebuild", "Replace a node's store with a copy from the other nodes");
  const auto request = std::make_shared<admin::NodeRebuildRequest>();
  rebuild->add_flag_callback(
      "--again", [request] { request->set_again(true); },
      "also if the node was rebuilt recently (rebuild.interval_min)");
  rebuild->add_flag_callback(
      "--discard", [request] { request->set_discard(true); },
      "delete the old store first if the disk has no room for both");
  request->set_reason("an operator asked for a rebuild");
  rebuild->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  rebuild->footer(
      "A node whose store is lost or damaged does this by itself (docs/runbooks/lost-node.md).\n"
      "All other nodes must be running. A node in service is drained first.\n"
      "Examples:\n"
      "  holdfast node rebuild --again --reason 'the disk was replaced'");
  session.OnOneNode(rebuild, [&session, request](const std::string& name) {
    admin::NodeMaintainRequest forwarded;
    forwarded.set_action(admin::NodeMaintainRequest::REBUILD);
    forwarded.set_again(request->again());
    forwarded.set_discard(request->discard());
    admin::NodeRebuildResponse response;
    if (!ChangeStore(session, name, &admin::Maintenance::Stub::NodeRebuild, *request, forwarded,
                     &response))
      return;
    if (session.json()) return session.PrintJson(response);
    session.out() << "the node asks the cluster for a rebuild; `holdfast overview` on another "
                     "node shows the progress\n";
  });
  AddDeleteStore(node, session);
}

}  // namespace holdfast::cli
