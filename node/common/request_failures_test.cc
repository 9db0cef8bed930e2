#include "node/common/request_failures.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(RequestFailuresTest, AServerFailsWhileAllItsRequestsDo) {
  using testing::ElementsAre, testing::IsEmpty, testing::Pair;
  RequestFailures failures;
  failures.Note("a", absl::UnavailableError("refused"), absl::Seconds(0));
  EXPECT_THAT(failures.Failing(absl::Minutes(1)), IsEmpty()) << "after one failure";
  failures.Note("b", absl::OkStatus(), absl::Seconds(1));
  failures.Note("a", absl::DeadlineExceededError("no answer"), absl::Seconds(2));
  EXPECT_THAT(failures.Failing(absl::Seconds(3)), IsEmpty()) << "during a restart";
  EXPECT_THAT(failures.Failing(absl::Seconds(5)), ElementsAre(Pair("a", "no answer")));
  failures.Note("a", absl::OkStatus(), absl::Seconds(6));
  EXPECT_THAT(failures.Failing(absl::Seconds(6)), IsEmpty());
}

TEST(RequestFailuresTest, OldFailuresAreForgotten) {
  RequestFailures failures;
  for (int i = 0; i < 2; ++i) failures.Note("a", absl::UnavailableError("no"), absl::Seconds(i));
  EXPECT_EQ(failures.Failing(RequestFailures::kLifetime).size(), 1);
  EXPECT_EQ(failures.Failing(2 * RequestFailures::kLifetime).size(), 0);
}

}  // namespace
}  // namespace holdfast::node
