#include "node/admin/services/block_service.h"

#include <optional>
#include <string>

#include "base/log.h"
#include "base/text.h"
#include "node/admin/accounts/account.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_views.h"
#include "node/common/error_detail.h"
#include "node/config/network_hint.h"
#include "node/security/auth/users.h"
#include "proto/users.grpc.pb.h"

namespace holdfast::node {
namespace {

// The version under which the failures of a user or account count now; nullopt for an unknown name.
std::optional<uint64_t> ThrottledVersion(const RecordSnapshot& records, std::string_view name) {
  if (const RecordRow* const user = records.Find(kUserKind, name)) return user->version;
  if (!name.starts_with(kWebActorPrefix) && !name.starts_with(kCodeThrottlePrefix))
    return std::nullopt;
  const absl::StatusOr<Account> account = FindAccount(records, name.substr(name.find(':') + 1));
  if (!account.ok()) return std::nullopt;
  return account->open.password_set_us();
}

class BlockService final : public AdminMethods<admin::LoginBlocks> {
 public:
  explicit BlockService(const BlockServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(BlockList, List);
  HOLDFAST_ADMIN_METHOD(BlockClear, Clear);

 private:
  absl::Status List(const AdminCall&, const admin::BlockListRequest&,
                    admin::BlockListResponse* response) const {
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    for (const AuthThrottle::Block& block : parts_.guard.Blocks(parts_.clock.Now())) {
      const std::optional<uint64_t> version = ThrottledVersion(*records, block.user);
      // A new password lifts the block.
      if (version && *version != block.version) continue;
      admin::LoginBlock& shown = *response->add_blocks();
      shown.set_network(block.network);
      if (!block.user.empty()) shown.set_user(version ? block.user : "");
      shown.set_failures(block.failures);
      SetTimestamp(block.failed, shown.mutable_last_failure());
      SetTimestamp(block.until, shown.mutable_until());
    }
    return absl::OkStatus();
  }

  absl::Status Clear(const AdminCall& call, const admin::BlockClearRequest& request,
                     admin::BlockClearResponse* response) {
    std::optional<Network> network;
    if (!request.network().empty()) {
      network = Network::Parse(request.network());
      if (!network) {
        return InvalidInput(
            "network", "invalid network `{}`: expected 192.0.2.1, 192.0.2.0/24 or 2001:db8::/64{}",
            std::string_view(request.network()).substr(0, 100), NetworkHint(request.network()));
      }
    }
    response->set_cleared(static_cast<uint32_t>(parts_.guard.Clear(network, parts_.clock.Now())));
    Log(LogLevel::kInfo, "login_blocks_cleared",
        {{"network", network ? network->ToString() : "all"},
         {"blocks", response->cleared()},
         {"actor", call.actor},
         {"reason", request.reason()}});
    return absl::OkStatus();
  }

  const BlockServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeBlockService(const BlockServiceParts& parts) {
  return std::make_unique<BlockService>(parts);
}

}  // namespace holdfast::node
