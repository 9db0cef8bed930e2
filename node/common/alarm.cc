#include "node/common/alarm.h"

#include <boost/asio/post.hpp>
#include <utility>

#include "base/awaited.h"

namespace holdfast::node {

Alarm::Alarm(boost::asio::io_context& io, absl::Duration interval, std::function<void()> ring)
    : io_(io), interval_(interval), ring_(std::move(ring)), timer_(io) {
  boost::asio::post(io_, [this] { Wait(); });
}

Alarm::~Alarm() {
  const Awaited<bool> ended;
  boost::asio::post(io_, [this, ended] {
    ended_ = true;
    timer_.cancel();
    // Queued behind the cancelled timer's handler.
    boost::asio::post(io_, [ended] { ended.Set(true); });
  });
  ended.Wait();
}

void Alarm::Wait() {
  timer_.expires_after(absl::ToChronoNanoseconds(interval_));
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (error || ended_) return;
    ring_();
    Wait();
  });
}

}  // namespace holdfast::node
