#include "node/admin/core/web_call.h"

#include <grpcpp/grpcpp.h>

#include "node/admin/core/access_rules.h"
#include "node/security/auth/password.h"

namespace holdfast::node {
namespace {

constexpr const char* kWebProofKey = "holdfast-web-proof-bin";
constexpr const char* kWebTicketKey = "holdfast-web-ticket";
constexpr const char* kWebActorKey = "holdfast-web-actor-bin";
constexpr const char* kWebRoleKey = "holdfast-web-role";

struct WebCalls {
  const std::string proof = RandomBytes(32);
  Mutex mutex;
  uint64_t count ABSL_GUARDED_BY(mutex) = 0;
  std::map<std::string, std::weak_ptr<WebCall>> by_ticket ABSL_GUARDED_BY(mutex);
};

WebCalls& WebCallsOfProcess() {
  static WebCalls calls;
  return calls;
}

}  // namespace

void WebCall::AddCookie(std::string value) {
  MutexLock lock(mutex_);
  cookies_.push_back(std::move(value));
}

std::vector<std::string> WebCall::TakeCookies() {
  MutexLock lock(mutex_);
  return std::exchange(cookies_, {});
}

void AttachWebCall(const std::shared_ptr<WebCall>& call, grpc::ClientContext& context) {
  WebCalls& calls = WebCallsOfProcess();
  context.AddMetadata(kWebProofKey, calls.proof);
  if (const std::optional<WebCaller>& caller = call->caller()) {
    context.AddMetadata(kWebActorKey, caller->actor);
    context.AddMetadata(kWebRoleKey, RoleName(caller->role));
  }
  MutexLock lock(calls.mutex);
  std::erase_if(calls.by_ticket, [](const auto& entry) { return entry.second.expired(); });
  const std::string ticket = std::to_string(++calls.count);
  calls.by_ticket.emplace(ticket, call);
  context.AddMetadata(kWebTicketKey, ticket);
}

std::shared_ptr<WebCall> WebCallOf(const grpc::ServerContextBase& context) {
  const auto value_of = [&metadata = context.client_metadata()](const char* key) {
    const auto found = metadata.find(key);
    return found == metadata.end() ? "" : std::string(found->second.data(), found->second.size());
  };
  WebCalls& calls = WebCallsOfProcess();
  if (!SameBytes(value_of(kWebProofKey), calls.proof)) return nullptr;
  MutexLock lock(calls.mutex);
  const auto found = calls.by_ticket.find(value_of(kWebTicketKey));
  std::shared_ptr<WebCall> call = found == calls.by_ticket.end() ? nullptr : found->second.lock();
  if (call != nullptr) return call;
  // The handler of a cancelled call may still run. It must not pass for one of the Unix socket.
  const WebCaller caller{value_of(kWebActorKey), ParseRole(value_of(kWebRoleKey))};
  return std::make_shared<WebCall>(WebRequest(),
                                   caller.actor.empty() ? std::nullopt : std::optional(caller));
}

}  // namespace holdfast::node
