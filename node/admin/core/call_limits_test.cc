#include "node/admin/core/call_limits.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <vector>

#include "node/admin/core/admin_call.h"
#include "node/admin/core/admin_service.h"
#include "node/admin/core/web_call.h"
#include "proto/admin.grpc.pb.h"
#include "proto/history.grpc.pb.h"
#include "tests/testing/admin/fake_admin.h"

namespace holdfast::node {
namespace {

class BlockedHistory final : public admin::History::Service {
 public:
  grpc::Status Trace(grpc::ServerContext*, const admin::TraceRequest*,
                     admin::TraceResponse*) override {
    if (++entered == 2) full.set_value();
    unblocked.wait();
    return grpc::Status::OK;
  }

  // Reports its caller as an error.
  grpc::Status Events(grpc::ServerContext* context, const admin::EventsRequest*,
                      grpc::ServerWriter<admin::MailEvent>*) override {
    const AdminCall call = CallOf(*context);
    return {grpc::StatusCode::ABORTED, call.actor + " " + RoleName(call.role)};
  }

  std::atomic<int> entered{0};
  std::promise<void> full;
  std::promise<void> unblock;
  const std::shared_future<void> unblocked = unblock.get_future();
};

class CallLimitsTest : public ::testing::Test {
 protected:
  CallLimitsTest() {
    AdminSettings settings;
    settings.socket = format("/tmp/holdfast-limits-{}.sock", getpid());
    settings.threads_max = 2;
    service_ = AdminService::Start(settings, {&backend_, &history_}).value();
    channel_ = grpc::CreateChannel("unix:" + settings.socket, grpc::InsecureChannelCredentials());
  }

  grpc::Status Search(int seconds, const std::shared_ptr<WebCall>& web = nullptr) {
    grpc::ClientContext context;
    if (web != nullptr) AttachWebCall(web, context);
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(seconds));
    admin::TraceResponse response;
    return admin::History::NewStub(channel_)->Trace(&context, {}, &response);
  }

  std::string SeenCaller(grpc::ClientContext& context) {
    return admin::History::NewStub(channel_)->Events(&context, {})->Finish().error_message();
  }

  testing::FakeAdmin backend_;
  BlockedHistory history_;
  std::unique_ptr<AdminService> service_;
  std::shared_ptr<grpc::Channel> channel_;
};

TEST_F(CallLimitsTest, SearchesWaitAndDelayNoOtherCall) {
  std::vector<std::future<grpc::Status>> searches(30);
  for (auto& search : searches)
    search = std::async(std::launch::async, [this] { return Search(120); });
  history_.full.get_future().wait();
  grpc::ClientContext context;
  admin::StatusResponse status;
  EXPECT_TRUE(admin::Admin::NewStub(channel_)->Status(&context, {}, &status).ok());
  EXPECT_EQ(history_.entered, 2);

  const grpc::Status impatient = Search(5);
  EXPECT_EQ(impatient.error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  EXPECT_NE(impatient.error_message().find("admin.threads_max (2)"), std::string::npos);

  history_.unblock.set_value();
  for (auto& search : searches) EXPECT_EQ(search.get().error_code(), grpc::StatusCode::OK);
}

TEST_F(CallLimitsTest, AWebCallKeepsItsRoleAfterTheBridgeHasDroppedIt) {
  grpc::ClientContext context;
  AttachWebCall(std::make_shared<WebCall>(WebRequest(), WebCaller{"web:anna", admin::HELPDESK}),
                context);
  EXPECT_EQ(SeenCaller(context), "web:anna helpdesk");
}

TEST_F(CallLimitsTest, RunningHandlersOwnTheirWebCall) {
  const auto web = std::make_shared<WebCall>(WebRequest(), std::nullopt);
  const auto search = [&] { return Search(120, web); };
  auto first = std::async(std::launch::async, search);
  auto second = std::async(std::launch::async, search);
  history_.full.get_future().wait();
  EXPECT_EQ(web.use_count(), 3);
  history_.unblock.set_value();
  EXPECT_TRUE(first.get().ok() && second.get().ok());
  EXPECT_EQ(web.use_count(), 1);
}

TEST_F(CallLimitsTest, AClientCannotStateAWebActor) {
  grpc::ClientContext context;
  context.AddMetadata("holdfast-web-proof-bin", std::string(32, 'x'));
  context.AddMetadata("holdfast-web-actor-bin", "web:anna");
  EXPECT_EQ(SeenCaller(context), "local:unnamed member");
}

}  // namespace
}  // namespace holdfast::node
