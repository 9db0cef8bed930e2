#include "node/inbound/submit/envelope_codec.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(EnvelopeCodecTest, TheRecordHasWhoSentItAndWhereItCameIn) {
  smtp::Envelope envelope;
  envelope.client.listener = {*smtp::IpAddress::Parse("192.0.2.7"), 25};
  envelope.client.reverse_name = "host.client.test";
  envelope.trusted = true;
  envelope.policy_client = "shop";
  smtp::FinalFacts facts;
  facts.from_address = "news@shop.test";
  facts.subject = "Your order";
  facts.verdict = "clean";
  command::Envelope out;
  EncodeOrigin(envelope, facts, NodeId{3}, &out);
  EXPECT_EQ(out.node_id(), 3u);
  EXPECT_EQ(out.listener(), "192.0.2.7:25");
  EXPECT_EQ(out.client_name(), "host.client.test");
  EXPECT_EQ(out.policy_client(), "shop");
  EXPECT_EQ(out.from_address(), "news@shop.test");
  EXPECT_EQ(out.subject(), "Your order");
  EXPECT_EQ(out.verdict(), "clean");
  EXPECT_EQ(out.standing(), command::STANDING_TRUSTED);
  EXPECT_EQ(out.client_tls(), "");
}

}  // namespace
}  // namespace holdfast::node
