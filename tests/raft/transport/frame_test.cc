// Tests frame streams: which peers use them, which cannot, and what an untrusted client can send to
// the port.
#include <arpa/inet.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <fstream>
#include <limits>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>

#include "proto/peer.grpc.pb.h"
#include "tests/raft/transport/recording_peer.h"

namespace holdfast::raft {
namespace {

TEST(FrameTest, AnAuthorityNeedNotBeARoot) {
  const TestAuthority root;
  TestAuthority authority(&root);
  RecordingPeer peers[2];
  const std::unique_ptr<GrpcTransport> one =
      StartTransport(LoopbackOptions(1, &authority), peers[0]);
  GrpcTransportOptions options = LoopbackOptions(2, &authority);
  options.peers = {{NodeId(1), AddressOf(*one)}};
  const std::unique_ptr<GrpcTransport> two = StartTransport(options, peers[1]);
  EXPECT_TRUE(AwaitConnected(*two));
}

// A raw, unauthenticated connection to the port.
class RawClient {
 public:
  explicit RawClient(const GrpcTransport& to) : fd_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(to.bound_port());
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  }
  ~RawClient() { close(fd_); }
  RawClient(const RawClient&) = delete;
  RawClient& operator=(const RawClient&) = delete;

  void Say(std::string_view bytes) {
    EXPECT_EQ(send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(bytes.size()));
  }
  // Reads until the other side closes, or up to `bytes_max` bytes.
  std::string Hear(size_t bytes_max) {
    std::string heard;
    char byte = 0;
    while (heard.size() < bytes_max && recv(fd_, &byte, 1, 0) == 1) heard += byte;
    return heard;
  }
  std::string HearAll() { return Hear(std::numeric_limits<size_t>::max()); }

 private:
  const int fd_;
};

constexpr std::string_view kPlain = "HF-TCP1\n";

class FramePortTest : public testing::Test {
 protected:
  // Checks that other peers are unaffected.
  void ExpectServed() {
    RecordingPeer caller_peer;
    GrpcTransportOptions options = LoopbackOptions(2, nullptr);
    options.peers = {{NodeId(1), AddressOf(*server_)}};
    const std::unique_ptr<GrpcTransport> caller = StartTransport(options, caller_peer);
    ASSERT_TRUE(AwaitConnected(*caller));
    const size_t before = peer_.received().size();
    caller->Send(NodeId(1), GroupId(1), Heartbeat(1));
    EXPECT_TRUE(peer_.AwaitReceived(before + 1));
  }

  RecordingPeer peer_;
  const std::unique_ptr<GrpcTransport> server_ = StartTransport(LoopbackOptions(1, nullptr), peer_);
};

TEST_F(FramePortTest, BytesThatAreNoPacketEndTheirConnectionAlone) {
  RawClient raw_client(*server_);
  raw_client.Say(kPlain);
  raw_client.Say(std::string_view("\0\0\0\3abc", 7));
  const std::string heard = raw_client.HearAll();
  EXPECT_TRUE(heard.starts_with(kPlain));
  EXPECT_NE(heard.find("refused"), std::string::npos);
  ExpectServed();
}

TEST_F(FramePortTest, AFrameOverTheBoundIsNotAwaited) {
  RawClient raw_client(*server_);
  raw_client.Say(kPlain);
  raw_client.Say("\xFF\xFF\xFF\xFF");
  EXPECT_TRUE(raw_client.HearAll().starts_with(kPlain));
  ExpectServed();
}

TEST_F(FramePortTest, AFullServerClosesFurtherConnections) {
  RecordingPeer peer;
  GrpcTransportOptions options = LoopbackOptions(1, nullptr);
  options.server_threads_max = 2;  // The minimum for gRPC.
  const std::unique_ptr<GrpcTransport> full = StartTransport(options, peer);
  RawClient served[2] = {RawClient(*full), RawClient(*full)};
  for (RawClient& one : served) {
    one.Say(kPlain);
    EXPECT_EQ(one.Hear(kPlain.size()), kPlain);
  }
  RawClient raw_client(*full);
  EXPECT_EQ(raw_client.HearAll(), "");
}

TEST_F(FramePortTest, HalfAPreambleIsClosed) {
  RawClient raw_client(*server_);
  raw_client.Say(kPlain.substr(0, 3));
  EXPECT_EQ(raw_client.HearAll(), "");
  ExpectServed();
}

TEST_F(FramePortTest, WhoSaysNothingKeepsNobodyWaiting) {
  const RawClient silent(*server_);
  ExpectServed();
}

TEST_F(FramePortTest, AnIdWithoutACertificateIsRefusedByTls) {
  TestAuthority authority;
  RecordingPeer peer;
  const std::unique_ptr<GrpcTransport> server =
      StartTransport(LoopbackOptions(1, &authority), peer);
  RawClient raw_client(*server);
  raw_client.Say("HF-TLS1\n");
  raw_client.Say("HF-TLS1\n");  // Not a TLS handshake.
  EXPECT_TRUE(raw_client.HearAll().starts_with("HF-TLS1\n"));
  EXPECT_TRUE(peer.received().empty());
}

}  // namespace
}  // namespace holdfast::raft
