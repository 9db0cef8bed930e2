#include "node/admin/core/peer_findings.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {
namespace {

TEST(PeerFindingsTest, AHeartbeatStaysSmallAndParsableWhateverAProviderReplies) {
  peer_call::Beat beat;
  AddFindings(std::vector<Problem>(20, {Problem::kOther, "", "a warning"}),
              {{"user at relay.test:587", std::string(2000, '\xe4')}}, &beat);
  peer_call::Beat received;
  ASSERT_TRUE(received.ParseFromString(beat.SerializeAsString()));
  EXPECT_EQ(static_cast<size_t>(received.warnings_size()), kFindingsMax);
  EXPECT_EQ(received.refused_logins(0).reason().size(), kBeatTextBytesMax);
}

}  // namespace
}  // namespace holdfast::node
