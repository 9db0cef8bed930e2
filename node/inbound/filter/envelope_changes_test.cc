#include "node/inbound/filter/envelope_changes.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

using ChangeKind = smtp::MilterChange::Kind;

smtp::Envelope EnvelopeWithAlias() {
  smtp::Envelope envelope;
  envelope.reverse_path = "a@from.example";
  envelope.sender_spf = "pass";
  envelope.recipients = {{"all@to.example", "x", "to.example", "to.example", {}, {}},
                         {"all@to.example", "y", "to.example", "to.example", {}, {}}};
  return envelope;
}

TEST(EnvelopeChangesTest, DeletingAnAliasDeletesItsTargets) {
  EXPECT_TRUE(WithMilterChanges(EnvelopeWithAlias(),
                                {{ChangeKind::kDeleteRecipient, 0, "<all@to.example>", ""}})
                  ->recipients.empty());
}

TEST(EnvelopeChangesTest, AnAddedRecipientIsAddedOnceAndCausesNoDsnByDefault) {
  const absl::StatusOr<smtp::Envelope> changed = WithMilterChanges(
      EnvelopeWithAlias(), {{ChangeKind::kAddRecipient, 0, "x@TO.example", ""},
                            {ChangeKind::kAddRecipient, 0, "<copy@Archive.example>", ""},
                            {ChangeKind::kAddRecipient, 0, "z@to.example", "NOTIFY=FAILURE"}});
  ASSERT_TRUE(changed.ok());
  ASSERT_EQ(changed->recipients.size(), 4U);
  EXPECT_EQ(changed->recipients[2].destination, "archive.example");
  EXPECT_EQ(changed->recipients[2].notify, smtp::NotifySet{.never = true});
  EXPECT_EQ(changed->recipients[3].notify, smtp::NotifySet{.failure = true});
}

TEST(EnvelopeChangesTest, ANewSenderDoesNotInheritTheSpfResult) {
  const absl::StatusOr<smtp::Envelope> changed =
      WithMilterChanges(EnvelopeWithAlias(), {{ChangeKind::kChangeSender, 0, "b@new.example", ""}});
  ASSERT_TRUE(changed.ok());
  EXPECT_EQ(changed->reverse_path_key, "new.example");
  EXPECT_EQ(changed->sender_spf, "none");
}

TEST(EnvelopeChangesTest, RewritingAForgedSenderReleasesNoBackscatter) {
  smtp::Envelope forged = EnvelopeWithAlias();
  forged.sender_spf = "fail";
  const absl::StatusOr<smtp::Envelope> changed =
      WithMilterChanges(forged, {{ChangeKind::kChangeSender, 0, "b@new.example", ""}});
  ASSERT_TRUE(changed.ok());
  EXPECT_EQ(changed->sender_spf, "fail");
}

TEST(EnvelopeChangesTest, DisplayNamesAndInvalidParametersAreIgnored) {
  const absl::StatusOr<smtp::Envelope> changed = WithMilterChanges(
      EnvelopeWithAlias(),
      {{ChangeKind::kChangeSender, 0, "Ben <b@new.example>", "XVERP RET=HDRS"},
       {ChangeKind::kAddRecipient, 0, "Zoe <z@to.example>", "ORCPT=z NOTIFY=DELAY"}});
  ASSERT_TRUE(changed.ok());
  EXPECT_EQ(changed->reverse_path, "b@new.example");
  EXPECT_EQ(changed->ret, smtp::DsnReturn::kHeaders);
  EXPECT_EQ(changed->recipients.back().mailbox, "z@to.example");
  EXPECT_EQ(changed->recipients.back().notify, smtp::NotifySet{.delay = true});
  EXPECT_FALSE(changed->recipients.back().orcpt);
}

TEST(EnvelopeChangesTest, ARedirectedMessageCanBounceUnlessTheSenderDeclinedThat) {
  const std::vector<smtp::MilterChange> redirect = {
      {ChangeKind::kAddRecipient, 0, "z@to.example", ""},
      {ChangeKind::kDeleteRecipient, 0, "all@to.example", ""}};
  smtp::Envelope envelope = EnvelopeWithAlias();
  EXPECT_FALSE(WithMilterChanges(envelope, redirect)->recipients.at(0).notify);
  const smtp::NotifySet never{.never = true};
  for (smtp::EnvelopeRecipient& one : envelope.recipients) one.notify = never;
  EXPECT_EQ(WithMilterChanges(envelope, redirect)->recipients.at(0).notify, never);
}

TEST(EnvelopeChangesTest, ATargetThatIsAlsoAddressedDirectlyOutlivesItsAlias) {
  const smtp::MilterChange add{ChangeKind::kAddRecipient, 0, "x@to.example", ""};
  const smtp::MilterChange remove{ChangeKind::kDeleteRecipient, 0, "all@to.example", ""};
  smtp::Envelope by_client = EnvelopeWithAlias();
  by_client.duplicates = {{"x@to.example", "x", "to.example", "to.example", {}, {}}};
  for (const auto& changed :
       {WithMilterChanges(by_client, {remove}),
        WithMilterChanges(EnvelopeWithAlias(), {add, remove}),
        WithMilterChanges(*WithMilterChanges(EnvelopeWithAlias(), {add}), {remove})}) {
    ASSERT_EQ(changed->recipients.size(), 1U);
    EXPECT_EQ(changed->recipients[0].mailbox, "x@to.example");
  }
}

TEST(EnvelopeChangesTest, InvalidAddressesAreRefused) {
  for (const char* address : {"", "<>", "local", "a@b.example> x", "a@b.example\r\nDATA"}) {
    EXPECT_FALSE(
        WithMilterChanges(EnvelopeWithAlias(), {{ChangeKind::kAddRecipient, 0, address, ""}}).ok())
        << address;
  }
}

}  // namespace
}  // namespace holdfast::node
