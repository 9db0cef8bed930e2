#include "node/outbound/delivery/port_probe.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <deque>

namespace holdfast::node {
namespace {

constexpr std::chrono::seconds kPortProbeTimeout(4);

}  // namespace

void ConnectTo(std::vector<PortProbe>* probes) {
  for (PortProbe& probe : *probes) probe.error = "no answer";
  try {
    boost::asio::io_context context;
    std::deque<boost::asio::ip::tcp::socket> sockets;
    for (PortProbe& probe : *probes) {
      sockets.emplace_back(context).async_connect(
          {boost::asio::ip::make_address(probe.address.ip), probe.address.port},
          [&probe](const boost::system::error_code& error) {
            probe.error = error ? error.message() : "";
          });
    }
    context.run_for(kPortProbeTimeout);
  } catch (const boost::system::system_error& error) {  // No file descriptor is left.
    for (PortProbe& probe : *probes) probe.error = error.code().message();
  }
}

}  // namespace holdfast::node
