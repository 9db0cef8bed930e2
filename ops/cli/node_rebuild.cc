// `holdfast node rebuild`: has a node replace its store with a copy from the other nodes.
// `holdfast node delete-store`: deletes a store that a rebuild has kept.
#include <CLI/CLI.hpp>
#include <memory>

#include "ops/cli/commands.h"
#include "ops/cli/members.h"
#include "ops/cli/session.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::cli {
namespace {

// Calls `method`, or has the node that answers pass `forwarded` on to the node `name`.
template <typename Method, typename Request>
void ChangeStore(Session& session, const std::string& name, Method method, const Request& request,
                 admin::NodeMaintainRequest forwarded, const char* result) {
  if (!session.options().timeout_is_given) session.AllowSeconds(120);  // For a drain.
  std::optional<uint64_t> other;
  if (!FindOtherNode(session, name, &other)) return;
  if (!other) return session.Show(method, request, [&](const auto&) { session.out() << result; });
  forwarded.set_node_id(*other);
  forwarded.set_reason(request.reason());
  admin::NodeMaintainResponse response;
  if (session.Call(&admin::Maintenance::Stub::NodeMaintain, forwarded, &response))
    session.out() << (session.json() ? "{}\n" : result);
}

void AddDeleteStore(CLI::App& node, Session& session) {
  CLI::App* const verb =
      node.add_subcommand("delete-store", "Delete an old store that a rebuild has kept");
  const auto request = std::make_shared<admin::NodeDeleteStoreRequest>();
  verb->add_option("NAME", *request->mutable_name(), "as in the problem old_store")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "This cannot be undone. First import the mail that `holdfast overview` names\n"
      "(docs/runbooks/lost-node.md).\n"
      "Examples:\n"
      "  holdfast node delete-store kept-before-rebuild-1 --reason 'its mail is imported'");
  session.OnOneNode(verb, [&session, request](const std::string& name) {
    admin::NodeMaintainRequest forwarded;
    forwarded.set_action(admin::NodeMaintainRequest::DELETE_STORE);
    forwarded.set_store(request->name());
    ChangeStore(session, name, &admin::Maintenance::Stub::NodeDeleteStore, *request, forwarded,
                "the old store is deleted\n");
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
    ChangeStore(session, name, &admin::Maintenance::Stub::NodeRebuild, *request, forwarded,
                "the node asks the cluster for a rebuild; `holdfast overview` on another "
                "node shows the progress\n");
  });
  AddDeleteStore(node, session);
}

}  // namespace holdfast::cli
