#include "node/security/dkim/dkim_watch.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

KeyLookup Sight(smtp::DnsStatus status, std::vector<std::string> records = {}) {
  smtp::TextAnswer answer;
  answer.status = status;
  answer.ttl = absl::Seconds(300);
  answer.records = std::move(records);
  answer.why = "SERVFAIL";
  return EvaluateKeyAnswer(answer, "MIIBKEY");
}

TEST(DkimWatchTest, OnlyTheKeyItselfCounts) {
  using smtp::DnsStatus;
  EXPECT_EQ(Sight(DnsStatus::kOk, {"v=DKIM1; p=MIIB KEY"}).kind, KeyLookup::kShown);
  EXPECT_EQ(Sight(DnsStatus::kOk, {"v=DKIM1; p=MIIBOLD"}).text, "another key");
  EXPECT_EQ(Sight(DnsStatus::kOk, {"v=DKIM1; p=MIIB"}).text, "a record that is cut off");
  EXPECT_EQ(Sight(DnsStatus::kOk, {"v=spf1 -all"}).text, "a record without a key");
  EXPECT_EQ(Sight(DnsStatus::kOk, {"p=MIIBKEY", "x"}).kind, KeyLookup::kOther);
}

// Empty if the record counts as shown.
std::string RecordProblem(const std::string& record, const std::string& public_key = "MIIB") {
  smtp::TextAnswer answer;
  answer.status = smtp::DnsStatus::kOk;
  answer.records = {record};
  const KeyLookup lookup = EvaluateKeyAnswer(answer, public_key);
  EXPECT_EQ(lookup.kind, lookup.text.empty() ? KeyLookup::kShown : KeyLookup::kOther);
  return lookup.text;
}

TEST(DkimWatchTest, ARecordIsJudgedByAllItsTags) {
  EXPECT_EQ(RecordProblem("v=DKIM1; k=rsa; p=MIIB"), "");
  EXPECT_EQ(RecordProblem("p = MII B; k=rsa;v=DKIM1; "), "");
  EXPECT_EQ(RecordProblem("v=DKIM1; h=sha1:sha256; s=email; g=*; t=s; n=a note; p=MIIB"), "");
  EXPECT_EQ(RecordProblem("v=spf1 -all"), "a record without a key");
  EXPECT_EQ(RecordProblem("v=DKIM1; p="), "a record without a key");
  EXPECT_EQ(RecordProblem("v=DKIM1; p=MIIB\""), "a record with extra text after the key");
  EXPECT_EQ(RecordProblem("h=rsa-sha256; p=MIIB"), "a record whose h= does not list sha256");
  EXPECT_EQ(RecordProblem("h=sha1; p=MIIB"), "a record whose h= does not list sha256");
  EXPECT_EQ(RecordProblem("s=tlsrpt; p=MIIB"), "a record whose s= does not list email");
  EXPECT_EQ(RecordProblem("g=news; p=MIIB"), "a record whose g= restricts the senders");
  EXPECT_EQ(RecordProblem("k=ed25519; p=MIIB"), "a record without k=rsa");
  EXPECT_EQ(RecordProblem("v=DKIM1\\; p=MIIB"), "a record whose v= is not DKIM1");
  for (const char* record : {"k=rsa; k=rsa; p=MIIB", "v=DKIM1;; p=MIIB", "rsa; p=MIIB"}) {
    EXPECT_EQ(RecordProblem(record), "a record with a malformed or repeated tag") << record;
  }
}

TEST(DkimWatchTest, AnEd25519RecordNeedsItsKeyTypeAndTheBareKey) {
  const std::string key = "11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=";
  EXPECT_EQ(RecordProblem("k=ed25519; p=" + key, key), "");
  EXPECT_EQ(RecordProblem("p=" + key, key), "a record without k=ed25519");
  EXPECT_EQ(RecordProblem("k=ed25519; p=MCowBQYDK2VwAyEA" + key, key),
            "the right key in DER form, which verifiers cannot read");
}

TEST(DkimWatchTest, TheRightKeyInPkcs1FormIsNotAnotherKey) {
  // The header of a SubjectPublicKeyInfo of 2048 bits, and the beginning of an RSAPublicKey.
  const std::string header = "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8A";
  const std::string bare = "MIIBCgKCAQEAu1SU1LfVLPHC";
  EXPECT_EQ(RecordProblem("p=" + bare, header + bare),
            "the right key in PKCS#1 form, which most verifiers cannot read");
  EXPECT_EQ(RecordProblem("p=MIIBCgKCAQEAu1SU1LfVLPHD", header + bare), "another key");
}

TEST(DkimWatchTest, NoAnswerIsNotTheSameAsNoRecord) {
  EXPECT_EQ(Sight(smtp::DnsStatus::kFailed).kind, KeyLookup::kUnknown);
  EXPECT_EQ(Sight(smtp::DnsStatus::kBogus).kind, KeyLookup::kUnknown);
  EXPECT_EQ(Sight(smtp::DnsStatus::kNoData).kind, KeyLookup::kAbsent);
  EXPECT_EQ(Sight(smtp::DnsStatus::kNxDomain).remembered, absl::Seconds(300));
}

TEST(DkimWatchTest, TheNegativeTtlComesFromASiblingName) {
  EXPECT_EQ(NameBeside("hf2612._domainkey.shop.example"), "hf2612-none._domainkey.shop.example");
  const auto answer = [](smtp::DnsStatus status, int minutes) {
    smtp::TextAnswer one;
    one.status = status;
    one.ttl = absl::Minutes(minutes);
    return one;
  };
  const smtp::TextAnswer none = answer(smtp::DnsStatus::kNxDomain, 15);
  const smtp::TextAnswer wildcard = answer(smtp::DnsStatus::kOk, 30);
  const smtp::TextAnswer silent = answer(smtp::DnsStatus::kFailed, 99);
  EXPECT_EQ(RememberedOf({none, wildcard, silent}, answer(smtp::DnsStatus::kNxDomain, 60)),
            absl::Minutes(30))
      << "of the zone's servers, and not the resolver";
  EXPECT_EQ(RememberedOf({silent}, none), absl::Minutes(15));
  EXPECT_EQ(RememberedOf({}, answer(smtp::DnsStatus::kNoData, 0)), absl::Seconds(1));
  EXPECT_EQ(RememberedOf({}, silent), absl::ZeroDuration());
  EXPECT_EQ(RememberedOf({answer(smtp::DnsStatus::kNxDomain, 60)}, none), absl::Hours(3))
      << "the zone may say more than we are told";
}

}  // namespace
}  // namespace holdfast::node
