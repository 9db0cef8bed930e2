#include "node/http/monitor/monitor_pages.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <future>
#include <thread>

#include "base/clock.h"
#include "base/status.h"
#include "base/text.h"
#include "node/http/api_server/api_server.h"

namespace holdfast::node {
namespace {

// A plain blocking client, so that no code is shared with the server under test.
class Client {
 public:
  explicit Client(uint16_t port) : socket_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const timeval limit{20, 0};
    setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    connected_ = connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
  }
  ~Client() { close(socket_); }

  bool connected() const { return connected_; }
  void Send(const std::string& text) {
    (void)send(socket_, text.data(), text.size(), MSG_NOSIGNAL);  // Seen in what comes back.
  }
  // Everything until the server closes.
  std::string ReadAll() {
    std::string all;
    char buffer[4096];
    ssize_t count = 0;
    while ((count = recv(socket_, buffer, sizeof buffer, 0)) > 0) all.append(buffer, count);
    return all;
  }
  std::string ReadUntil(const std::string& end) {
    std::string all;
    char byte = 0;
    while (all.find(end) == std::string::npos && recv(socket_, &byte, 1, 0) == 1) all += byte;
    return all;
  }

 private:
  const int socket_;
  bool connected_ = false;
};

constexpr ConsoleFile kFiles[] = {{"index.html", "text/html", "<html>", false},
                                  {"assets/a.js", "text/javascript", "packed", true}};

class MonitorPagesTest : public ::testing::Test {
 protected:
  ~MonitorPagesTest() override {
    if (server_ == nullptr) return;
    server_->Stop(absl::ZeroDuration());
    guard_.reset();
    thread_.join();  // Ends only when every connection's coroutine has.
  }

  // `all`: not only for load balancers.
  void Start(AdminSettings options = {}, bool all = true) {
    HttpSources sources;
    if (all) {
      sources.metrics_text = [] { return std::string("up 1\n"); };
      sources.status_json = [] { return std::string("{\"ready\":true}"); };
      sources.overview_json = [this](bool logged_in) { return logged_in ? "all" : overview_; };
      sources.may_view = may_look_;
      sources.files = kFiles;
    }
    sources.ready = [this] { return ready_; };
    Serve(MakeMonitorPages(sources), options);
  }

  std::unique_ptr<ApiServer> MakeServer(uint16_t port, const AdminSettings& options) {
    return std::make_unique<ApiServer>(
        MonitorListenerOptions({"127.0.0.1", port}, options), clock_,
        std::vector<boost::asio::any_io_executor>{io_.get_executor()}, nullptr);
  }

  void Serve(std::unique_ptr<HttpService> pages, const AdminSettings& options) {
    pages_ = std::move(pages);
    server_ = MakeServer(0, options);
    EXPECT_EQ(Message(server_->Bind()), "");
    server_->Start(*pages_);
    thread_ = std::thread([this] { io_.run(); });
  }

  template <typename Work>
  void RunOnIo(Work work) {
    std::promise<void> done;
    boost::asio::post(io_, [&] {
      work();
      done.set_value();
    });
    done.get_future().wait();
  }

  std::string Get(const std::string& target, const std::string& method = "GET") {
    return Ask(method + " " + target + " HTTP/1.1\r\nHost: x\r\n");
  }
  // `head`: the request line and fields, each with its line end.
  std::string Ask(const std::string& head) {
    Client client(server_->bound().port);
    client.Send(head + "Connection: close\r\n\r\n");
    return client.ReadAll();
  }

  SystemClock clock_;
  boost::asio::io_context io_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> guard_{
      io_.get_executor()};
  absl::Status ready_;
  std::string overview_ = "{\"mood\":\"WELL\"}";
  std::function<PageAnswer(const PageVisit&)> may_look_;
  std::unique_ptr<HttpService> pages_;
  std::unique_ptr<ApiServer> server_;
  std::thread thread_;
};

std::string BodyOf(const std::string& response) {
  const size_t end = response.find("\r\n\r\n");
  return end == std::string::npos ? "" : response.substr(end + 4);
}

TEST_F(MonitorPagesTest, ServesItsPages) {
  Start();
  EXPECT_EQ(BodyOf(Get("/metrics")), "up 1\n");
  EXPECT_NE(Get("/metrics").find("Content-Type: text/plain; version=0.0.4"), std::string::npos);
  EXPECT_EQ(BodyOf(Get("/healthz")), "ok\n");
  EXPECT_EQ(BodyOf(Get("/status.json?x=1")), "{\"ready\":true}");
}

TEST_F(MonitorPagesTest, ServesThePageWithAllThatItNeeds) {
  Start();
  const std::string page = Get("/");
  EXPECT_EQ(BodyOf(page), "<html>");
  EXPECT_EQ(page.find("Content-Encoding"), std::string::npos);
  EXPECT_NE(page.find("Cache-Control: no-store"), std::string::npos);
  EXPECT_NE(page.find("Content-Security-Policy: default-src 'none'"), std::string::npos);
  const std::string script = Get("/assets/a.js");
  EXPECT_NE(script.find("Content-Encoding: gzip"), std::string::npos);
  EXPECT_NE(script.find("immutable"), std::string::npos);
  // During an upgrade, another node may have it.
  const std::string missing = Get("/assets/b.js");
  EXPECT_TRUE(missing.starts_with("HTTP/1.1 404 "));
  EXPECT_NE(missing.find("Cache-Control: no-store"), std::string::npos);
}

TEST_F(MonitorPagesTest, AHealthCheckIsAnsweredWhileTheOverviewWaits) {
  HttpSources sources;
  sources.ready = [] { return absl::OkStatus(); };
  sources.overview_json = [this](bool) {
    return BodyOf(Ask("GET /healthz HTTP/1.1\r\nHost: x\r\n"));
  };
  Serve(MakeMonitorPages(sources), {});
  EXPECT_EQ(BodyOf(Ask("GET /overview.json HTTP/1.1\r\nHost: localhost\r\n")), "ok\n");
}

TEST_F(MonitorPagesTest, FiguresOfTheFirstScreenAreForThisMachine) {
  Start();
  const std::string overview = "GET /overview.json HTTP/1.1\r\n";
  EXPECT_EQ(BodyOf(Ask(overview + "Host: localhost:7080\r\n")), overview_);
  EXPECT_EQ(BodyOf(Ask(overview + "Host: 127.0.0.1\r\nReferer: http://127.0.0.1:7080/\r\n")),
            overview_);
  for (const std::string& request :
       {overview + "Host: evil.example\r\n",
        overview + "Host: localhost\r\nX-Forwarded-For: 192.0.2.1\r\n",
        overview + "Host: localhost\r\nforwarded: for=192.0.2.1\r\n",
        overview + "Host: localhost\r\nReferer: https://mail.example/\r\n",
        std::string("GET /overview.json HTTP/1.0\r\nHost: 127.0.0.1:7080\r\n")}) {
    const std::string answer = Ask(request);
    EXPECT_EQ(answer.substr(8, 5), " 403 ") << request;
    EXPECT_NE(answer.find("ssh -N -L 7080:127.0.0.1:"), std::string::npos) << answer;
    EXPECT_NE(answer.find("page_login"), std::string::npos) << answer;
    EXPECT_EQ(answer.find(overview_), std::string::npos);
  }
  RunOnIo([this] { overview_.clear(); });
  const std::string early = Ask(overview + "Host: localhost\r\n");
  EXPECT_EQ(early.substr(0, 13), "HTTP/1.1 503 ");
  EXPECT_EQ(BodyOf(early), "This node is starting\n");
}

TEST_F(MonitorPagesTest, AsksWhoMayView) {
  may_look_ = [](const PageVisit& visit) -> PageAnswer {
    if (visit.authorization == "Basic cGFnZTpodXNo") return {PageAccess::kOpen, "", {}, true};
    if (visit.forwarded_for == "192.0.2.7")
      return {PageAccess::kLater, "later\n", absl::Seconds(61)};
    return {PageAccess::kLogIn, "log in\n", {}};
  };
  Start();
  const std::string overview = "GET /overview.json HTTP/1.1\r\nHost: x\r\n";
  const std::string asked = Ask(overview);
  EXPECT_EQ(asked.substr(0, 13), "HTTP/1.1 401 ");
  EXPECT_NE(asked.find("WWW-Authenticate: Basic realm=\"Holdfast\", charset=\"UTF-8\"\r\n"),
            std::string::npos);
  EXPECT_EQ(BodyOf(asked), "log in\n");
  EXPECT_EQ(BodyOf(Ask(overview + "Authorization: Basic cGFnZTpodXNo\r\n")), "all");
  const std::string later =
      Ask(overview + "X-Forwarded-For: 198.51.100.1\r\nX-Forwarded-For: 10.0.0.1, 192.0.2.7\r\n");
  EXPECT_EQ(later.substr(0, 13), "HTTP/1.1 429 ");
  EXPECT_NE(later.find("Retry-After: 61\r\n"), std::string::npos);
}

TEST_F(MonitorPagesTest, ReadinessSaysWhyNot) {
  ready_ = MakeStatus(absl::StatusCode::kUnavailable, "no majority");
  Start();
  const std::string response = Get("/readyz");
  EXPECT_EQ(response.substr(0, 13), "HTTP/1.1 503 ");
  EXPECT_EQ(BodyOf(response), "not ready: no majority\n");
  RunOnIo([this] { ready_ = absl::OkStatus(); });
  EXPECT_EQ(Get("/readyz").substr(0, 13), "HTTP/1.1 200 ");
}

TEST_F(MonitorPagesTest, LoadBalancersSeeNothingButReadiness) {
  Start({}, /*all=*/false);
  EXPECT_EQ(Get("/readyz").substr(0, 13), "HTTP/1.1 200 ");
  EXPECT_EQ(Get("/healthz").substr(0, 13), "HTTP/1.1 200 ");
  for (const char* page : {"/", "/assets/a.js", "/metrics", "/status.json", "/overview.json"}) {
    EXPECT_EQ(Get(page).substr(0, 13), "HTTP/1.1 404 ") << page;
  }
}

TEST_F(MonitorPagesTest, AnswersOnlyGetAndHeadAndOnlyWhatItHas) {
  Start();
  EXPECT_EQ(Get("/etc/passwd").substr(0, 13), "HTTP/1.1 404 ");
  const std::string refused = Get("/metrics", "DELETE");
  EXPECT_EQ(refused.substr(0, 13), "HTTP/1.1 405 ");
  EXPECT_NE(refused.find("Allow: GET, HEAD"), std::string::npos);
  const std::string head = Get("/metrics", "HEAD");
  EXPECT_NE(head.find("Content-Length: 5\r\n"), std::string::npos);
  EXPECT_EQ(BodyOf(head), "");
}

TEST_F(MonitorPagesTest, KeepsAConnectionForMoreRequests) {
  Start();
  Client client(server_->bound().port);
  for (int i = 0; i < 3; ++i) {
    client.Send("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
    EXPECT_NE(client.ReadUntil("ok\n").find("200 OK"), std::string::npos);
  }
}

TEST_F(MonitorPagesTest, ClosesOnASilentClient) {
  AdminSettings options;
  options.http_timeout = absl::Milliseconds(50);
  Start(options);
  Client silent(server_->bound().port);
  EXPECT_EQ(silent.ReadAll(), "");
  Client slow(server_->bound().port);
  slow.Send("GET / HT");
  EXPECT_EQ(slow.ReadAll(), "");
}

TEST_F(MonitorPagesTest, ClosesOnNonsense) {
  Start();
  Client client(server_->bound().port);
  client.Send("EHLO me\r\n\r\n");
  const absl::Duration sent = clock_.SinceBoot();
  EXPECT_TRUE(client.ReadAll().starts_with("HTTP/1.1 400 "));
  EXPECT_LT(clock_.SinceBoot() - sent, absl::Seconds(9)) << "it waited for the client to close";
  EXPECT_EQ(BodyOf(Get("/healthz")), "ok\n") << "others are served on";
}

TEST_F(MonitorPagesTest, AWrongMethodWithABodyGets405) {
  Start();
  for (const std::string& rest :
       {std::string("Content-Length: 2\r\n\r\n{}"),
        std::string("Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"),
        "Content-Length: 200000\r\n\r\n" + std::string(200'000, 'x')}) {
    Client client(server_->bound().port);
    client.Send("POST /overview.json HTTP/1.1\r\nHost: x\r\n" + rest);
    EXPECT_EQ(client.ReadUntil("\r\n"), "HTTP/1.1 405 Method Not Allowed\r\n");
  }
}

TEST_F(MonitorPagesTest, AnswersHandWrittenHealthChecks) {
  Start();
  for (const char* host :
       {"", "Host: \r\n", "Host: [fe80::1%eth0]\r\n", "Host: a\r\nHost: b\r\n"}) {
    EXPECT_EQ(BodyOf(Ask(format("GET /readyz HTTP/1.1\r\n{}", host))), "ready\n") << host;
  }
  Client client(server_->bound().port);
  client.Send("GET /healthz HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
  EXPECT_NE(client.ReadUntil("ok\n").find("Connection: keep-alive\r\n"), std::string::npos);
  client.Send("GET /healthz HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(client.ReadAll().starts_with("HTTP/1.0 200 OK\r\n"));
}

TEST_F(MonitorPagesTest, TheChallengeListenerServesNothingElse) {
  ready_ = absl::UnavailableError("starting");
  const auto find = [](const std::string& token) -> std::optional<std::string> {
    if (token == "unknown") return std::nullopt;
    return token + ".key";
  };
  Serve(MakeChallengePages([this] { return ready_.ok(); }, find), {});
  const std::string prefix = "/.well-known/acme-challenge/";
  EXPECT_EQ(Get(prefix + "a-Z_9").substr(0, 13), "HTTP/1.1 503 ");
  RunOnIo([this] { ready_ = absl::OkStatus(); });
  EXPECT_EQ(BodyOf(Get(prefix + "a-Z_9")), "a-Z_9.key");
  for (const std::string& path :
       {std::string("/"), std::string("/healthz"), prefix, prefix + "unknown", prefix + "a/b",
        prefix + "<b>", prefix + std::string(129, 'a')}) {
    EXPECT_EQ(Get(path).substr(0, 13), "HTTP/1.1 404 ") << path;
  }
}

TEST_F(MonitorPagesTest, BoundsItsConnections) {
  AdminSettings options;
  options.http_connections_max = 2;
  Start(options);
  Client first(server_->bound().port);
  Client second(server_->bound().port);
  for (Client* client : {&first, &second}) {
    client->Send("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
    client->ReadUntil("ok\n");
  }
  first.Send("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
  first.ReadUntil("ok\n");
  second.Send("GET /");
  EXPECT_EQ(BodyOf(Get("/healthz")), "ok\n");
  EXPECT_EQ(second.ReadAll(), "") << "it was idle for longest";
  first.Send("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_TRUE(first.ReadUntil("ok\n").ends_with("ok\n"));
}

TEST_F(MonitorPagesTest, ALargeHeaderGets431) {
  Start();
  Client client(server_->bound().port);
  client.Send("GET / HTTP/1.1\r\nX: " + std::string(200'000, 'x') + "\r\n\r\n");
  EXPECT_TRUE(client.ReadAll().starts_with("HTTP/1.1 431 "));
}

TEST_F(MonitorPagesTest, StopClosesEverything) {
  Start();
  Client client(server_->bound().port);
  client.Send("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
  client.ReadUntil("ok\n");
  server_->Stop(absl::ZeroDuration());
  EXPECT_EQ(client.ReadAll(), "");
  EXPECT_FALSE(Client(server_->bound().port).connected());
}

TEST_F(MonitorPagesTest, SaysWhichAddressCannotBeHad) {
  Start();
  const uint16_t port = server_->bound().port;
  EXPECT_EQ(Message(MakeServer(port, {})->Bind()),
            format("cannot listen on 127.0.0.1:{}: Address already in use", port));
}

}  // namespace
}  // namespace holdfast::node
