#include "ops/sendmail/spooler.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>

namespace holdfast::sendmail {
namespace {

int Listen(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  const int made = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  EXPECT_EQ(bind(made, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  EXPECT_EQ(listen(made, 10), 0);
  return made;
}

TEST(SpoolerTest, AStopIsSeenWhileAllSlotsAreTaken) {
  std::string folder = "/tmp/keeperXXXXXX";  // Socket paths have a length limit.
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  SpoolerOptions options;
  options.domain = "host.example";
  options.callers_max = 1;
  // The threads that Serve() leaves need them until the process ends.
  static Outbox* const outbox = Outbox::Open(folder, OutboxLimits()).value().release();
  static Spooler* const keeper =
      std::make_unique<Spooler>(*outbox, SubmitTarget(), options).release();
  const std::string path = folder + "/socket";
  const int listener = Listen(path);
  SpoolConnection served(ConnectTo(path), 30);
  const SpoolConnection waits(ConnectTo(path), 30);
  std::array<int, 2> stop{};
  ASSERT_EQ(pipe(stop.data()), 0);
  Spooler::End end = Spooler::End::kIdle;
  std::thread serving([&] { end = keeper->Serve(listener, stop[0]); });
  for (const Tag tag : {Tag::kDomain, Tag::kAccount, Tag::kFullName}) {
    const std::optional<FieldHead> head = served.ReadHead();
    ASSERT_TRUE(head && head->tag == tag);
    ASSERT_TRUE(served.ReadValue(*head, 1000));
  }
  ASSERT_EQ(write(stop[1], "x", 1), 1);
  serving.join();
  EXPECT_EQ(end, Spooler::End::kStopped);
  // Serve() has returned without waiting for the caller that holds the slot.
  char more = 0;
  EXPECT_EQ(recv(served.socket(), &more, 1, MSG_DONTWAIT), -1);
  EXPECT_EQ(errno, EAGAIN);
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace holdfast::sendmail
