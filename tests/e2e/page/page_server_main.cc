// Serves the dashboard as a node does, with data from a file: the JSON of an
// admin.OverviewResponse, read at each request. Without the file, the node appears to be starting.
//
//   page_server PORT FILE
#include <google/protobuf/util/json_util.h>

#include <boost/asio/io_context.hpp>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <iterator>
#include <string>

#include "base/check.h"
#include "base/clock.h"
#include "base/status.h"
#include "node/http/api_server/api_server.h"
#include "node/http/monitor/admin_json.h"
#include "node/http/monitor/monitor_pages.h"
#include "proto/overview.pb.h"

namespace holdfast {
namespace {

std::string OverviewOf(const std::string& path) {
  std::ifstream file(path);
  if (!file) return "";
  const std::string text{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  admin::OverviewResponse overview;
  const auto read = google::protobuf::util::JsonStringToMessage(text, &overview);
  HOLDFAST_CHECK(read.ok()) << path << ": " << read.ToString();
  return node::AdminJson(overview);
}

int Serve(uint16_t port, const std::string& path) {
  const SystemClock clock;
  boost::asio::io_context io;
  node::HttpSources sources;
  sources.metrics_text = [] { return ""; };
  sources.status_json = [] { return "{}"; };
  sources.ready = [] { return absl::UnavailableError("no quorum yet"); };
  sources.overview_json = [&path] { return OverviewOf(path); };
  const auto pages = node::MakeMonitorPages(sources);
  node::ApiServer server(node::MonitorListenerOptions({"127.0.0.1", port}, {}), clock,
                         {io.get_executor()}, nullptr);
  if (const absl::Status bound = server.Bind(); !bound.ok()) {
    std::cerr << Message(bound) << "\n";
    return 1;
  }
  server.Start(*pages);
  io.run();
  return 0;
}

}  // namespace
}  // namespace holdfast

int main(int count, char** arguments) {
  if (count != 3) return 2;
  return holdfast::Serve(static_cast<uint16_t>(std::atoi(arguments[1])), arguments[2]);
}
