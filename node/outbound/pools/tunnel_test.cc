#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <optional>

#include "node/outbound/pools/tunnel_client.h"
#include "node/outbound/pools/tunnel_server.h"
#include "node/replication/peers/fake_peers.h"
#include "smtp/stream/connector.h"
#include "smtp/stream/memory_stream.h"

namespace holdfast::node {
namespace {

class MemoryConnector final : public smtp::Connector {
 public:
  boost::asio::awaitable<absl::StatusOr<std::unique_ptr<smtp::Stream>>> Connect(
      boost::asio::any_io_executor executor, smtp::Endpoint /*to*/,
      smtp::ConnectOptions options) override {
    source = options.source;
    co_return std::make_unique<smtp::Stream>(remote.MakeTransport(executor));
  }

  smtp::MemoryPeer remote;
  std::optional<smtp::IpAddress> source;
};

class TunnelTest : public ::testing::Test {
 protected:
  ~TunnelTest() override {
    client_.Close();
    server_.Close();
  }

  template <typename T>
  void Start(boost::asio::awaitable<T> operation, std::optional<T>* result) {
    boost::asio::co_spawn(io_, std::move(operation), [result](const std::exception_ptr&, T value) {
      *result = std::move(value);
    });
    Poll();
  }
  void Poll() {
    io_.restart();
    io_.poll();
  }
  // Carries all calls to the server, and their answers back.
  void Carry() {
    for (Poll(); !peers_.calls.empty(); Poll()) {
      FakePeers::Asked asked = std::move(peers_.calls.front());
      peers_.calls.pop_front();
      server_.Answer(NodeId(1), asked.request.tunnel(), std::move(asked.done));
    }
  }
  absl::Status Open() {
    smtp::ConnectOptions options;
    options.source = smtp::IpAddress::Parse("192.0.2.40");
    std::optional<absl::StatusOr<std::unique_ptr<smtp::Stream>>> opened;
    Start(client_.Through(NodeId(2)).Connect(io_.get_executor(),
                                             *smtp::Endpoint::Parse("198.51.100.1:25"), options),
          &opened);
    Carry();
    if (opened.value().ok()) stream_ = std::move(**opened);
    return opened->status();
  }

  boost::asio::io_context io_;
  ManualClock clock_{absl::UnixEpoch()};
  FakePeers peers_{{NodeId(2)}};
  MemoryConnector connector_;
  absl::Status permitted_;
  TunnelClient client_{peers_, clock_, 7};
  TunnelServer server_{{io_.get_executor(), connector_, clock_,
                        [this](const auto&, const auto&) { return permitted_; }}};
  std::unique_ptr<smtp::Stream> stream_;
  std::optional<absl::Status> written_;
  std::optional<absl::StatusOr<std::string>> line_;
};

TEST_F(TunnelTest, CarriesBytesBothWaysHoweverSlowTheTargetIs) {
  ASSERT_TRUE(Open().ok());
  EXPECT_EQ(connector_.source, stream_->local().address);
  EXPECT_EQ(stream_->RoomOnWire(), 0u);
  const std::string large(TunnelServer::kPayloadBytesMax + 1, 'x');
  Start(stream_->Write(large), &written_);
  Carry();
  EXPECT_TRUE(written_.value().ok());
  EXPECT_EQ(connector_.remote.TakeWritten(), large);
  Start(stream_->ReadLine(100), &line_);
  for (int i = 0; i < 20; ++i) {
    Carry();
    clock_.Advance(TunnelServer::kPendingAfter);
    server_.Tick();
  }
  EXPECT_FALSE(server_.idle());
  connector_.remote.Feed("250 ok\r\n");
  Carry();
  EXPECT_EQ(line_.value().value_or(""), "250 ok\r\n");
  stream_->Close();
  Carry();
  EXPECT_TRUE(connector_.remote.send_ended());
  EXPECT_EQ(server_.open(), 0u);
}

TEST_F(TunnelTest, AWriteWhoseCallMayHaveArrivedDoesNotFail) {
  ASSERT_TRUE(Open().ok());
  Start(stream_->Write(".\r\n"), &written_);
  peers_.Answer(absl::DeadlineExceededError("no answer"));
  Poll();
  EXPECT_TRUE(written_.value().ok());
  Start(stream_->WaitUntilSent(false), &written_);
  EXPECT_FALSE(written_.value().ok());
  Start(stream_->ReadLine(100), &line_);
  EXPECT_FALSE(line_.value().ok());
  EXPECT_TRUE(client_.FailedWithin(NodeId(2), absl::ZeroDuration()));
}

TEST_F(TunnelTest, AWriteThatWasDelayedTooLongIsRefusedAndFails) {
  ASSERT_TRUE(Open().ok());
  Start(stream_->Write(".\r\n"), &written_);
  clock_.Advance(TunnelServer::kSilenceMax + absl::Seconds(1));
  Carry();
  EXPECT_FALSE(written_.value().ok());
  EXPECT_EQ(connector_.remote.TakeWritten(), "");
}

TEST_F(TunnelTest, AWriteEndsOnlyWhenTheHoldersKernelHasSentIt) {
  ASSERT_TRUE(Open().ok());
  connector_.remote.SetUnsent(3);
  Start(stream_->Write("content"), &written_);
  Carry();
  EXPECT_FALSE(written_.has_value());
  connector_.remote.SetUnsent(0);
  while (!written_ && io_.run_one_for(std::chrono::seconds(30)) > 0) continue;
  EXPECT_TRUE(written_.value().ok());
}

TEST_F(TunnelTest, TheHolderRefusesWhatIsNotPermittedAndBoundsTheRest) {
  permitted_ = absl::PermissionDeniedError("not a pool address");
  EXPECT_NE(Message(Open()).find("not a pool address"), std::string::npos);
  EXPECT_FALSE(connector_.source.has_value());
  permitted_ = absl::OkStatus();
  clock_.Advance(2 * TunnelClient::kFailurePause);
  std::vector<std::unique_ptr<smtp::Stream>> streams;
  while (streams.size() < 1000 && Open().ok()) streams.push_back(std::move(stream_));
  EXPECT_EQ(streams.size(), TunnelServer::kTunnelsPerPeerMax);
  clock_.Advance(2 * TunnelServer::kSilenceMax);
  server_.Tick();
  Poll();
  EXPECT_EQ(server_.open(), 0u);
  EXPECT_TRUE(server_.idle());
}

}  // namespace
}  // namespace holdfast::node
