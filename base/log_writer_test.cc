#include "base/log_writer.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <future>

namespace holdfast {
namespace {

std::string ReadToEnd(int descriptor) {
  std::string all;
  char piece[4096];
  for (ssize_t count = 0; (count = read(descriptor, piece, sizeof piece)) > 0;)
    all.append(piece, count);
  close(descriptor);
  return all;
}

TEST(LogWriterTest, WithoutAReaderItDropsWholeLinesAndCountsThem) {
  constexpr uint64_t kLines = 5000;
  const std::string line = std::string(4999, 'x') + "\n";
  for (const bool is_socket : {false, true}) {
    int ends[2];
    ASSERT_EQ(is_socket ? socketpair(AF_UNIX, SOCK_STREAM, 0, ends) : pipe(ends), 0);
    std::future<std::string> output;
    uint64_t dropped = 0;
    {
      LogWriter writer(ends[1], {.buffer_bytes = 100'000});
      for (uint64_t i = 0; i < kLines; ++i) writer.Write(line);
      EXPECT_FALSE(writer.Flush(std::chrono::milliseconds(1)));
      output = std::async(std::launch::async, ReadToEnd, ends[0]);
      EXPECT_TRUE(writer.Flush(std::chrono::minutes(1)));
      EXPECT_EQ(writer.backlog_age().count(), 0);
      dropped = writer.dropped_lines();
    }
    close(ends[1]);
    EXPECT_GT(dropped, 0);
    EXPECT_EQ(output.get().size(), (kLines - dropped) * line.size());
  }
}

}  // namespace
}  // namespace holdfast
