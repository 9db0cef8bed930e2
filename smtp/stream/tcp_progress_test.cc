// What the kernel tells of connections on loopback.
#include "smtp/stream/tcp_progress.h"

#include <gtest/gtest.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <cstdint>
#include <string>

namespace holdfast::smtp {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

class BytesLeavingAtOnceTest : public ::testing::Test {
 protected:
  // Nobody reads at the other end.
  void Connect(int receive_buffer_bytes, int segment_bytes) {
    acceptor_.set_option(asio::socket_base::receive_buffer_size(receive_buffer_bytes));
    socket_.open(tcp::v4());
    ASSERT_EQ(setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_MAXSEG, &segment_bytes,
                         sizeof segment_bytes),
              0);
    socket_.connect(acceptor_.local_endpoint());
  }
  size_t Room() { return BytesLeavingAtOnce(socket_.native_handle()); }

  asio::io_context io_;
  tcp::acceptor acceptor_{io_, tcp::endpoint(asio::ip::address_v4::loopback(), 0)};
  tcp::socket socket_{io_};
};

TEST_F(BytesLeavingAtOnceTest, IsTenSegments) {
  Connect(1 << 16, 1000);
  // A segment's options take some of it.
  EXPECT_GT(Room(), 9'000u);
  EXPECT_LE(Room(), 10'000u);
}

TEST_F(BytesLeavingAtOnceTest, IsNoMoreThanThePeerTakes) {
  Connect(2000, 1000);
  EXPECT_GT(Room(), 0u);
  EXPECT_LE(Room(), 4000u);  // The kernel doubles what it is asked for.
}

TEST_F(BytesLeavingAtOnceTest, IsNoMoreThanThePaceAllows) {
  Connect(1 << 16, 1000);
  const uint32_t bytes_a_second = 200'000;
  ASSERT_EQ(setsockopt(socket_.native_handle(), SOL_SOCKET, SO_MAX_PACING_RATE, &bytes_a_second,
                       sizeof bytes_a_second),
            0);
  EXPECT_EQ(Room(), 2000u);
}

TEST_F(BytesLeavingAtOnceTest, IsNothingBehindBytesThatWait) {
  Connect(2000, 1000);
  const std::string bytes(8000, 'x');
  ASSERT_EQ(socket_.send(asio::buffer(bytes)), bytes.size());
  EXPECT_EQ(Room(), 0u);
}

TEST_F(BytesLeavingAtOnceTest, IsNothingWithoutASocket) { EXPECT_EQ(Room(), 0u); }

}  // namespace
}  // namespace holdfast::smtp
