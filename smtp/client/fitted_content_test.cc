#include "smtp/client/fitted_content.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "smtp/client/capabilities.h"
#include "smtp/client/transaction.h"
#include "smtp/stream/asio.h"
#include "tests/testing/await.h"

namespace holdfast::smtp {
namespace {

using holdfast::testing::Await;

class Stored final : public StoredBody {
 public:
  explicit Stored(std::vector<std::string> pieces) : pieces_(std::move(pieces)) {}
  void Rewind() override { next_ = 0; }
  asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override {
    if (!status.ok()) co_return status;
    if (next_ == pieces_.size()) co_return std::shared_ptr<const std::string>();
    co_return std::make_shared<const std::string>(pieces_[next_++]);
  }
  absl::Status status = absl::OkStatus();

 private:
  const std::vector<std::string> pieces_;
  size_t next_ = 0;
};

struct Sent {
  Transaction transaction;
  std::string content;
  std::string_view converted;
};

class FittedContentTest : public ::testing::Test {
 protected:
  Sent Send(const std::vector<std::string>& pieces, const Capabilities& offers,
            const Transaction& transaction) {
    Stored stored(pieces);
    FittedContent content(stored);
    Sent sent;
    // A second attempt with another host is like a first one.
    for (int i = 0; i < 2; ++i) {
      auto fitted = Await(io_, content.Fit(offers, transaction));
      EXPECT_TRUE(fitted.ok());
      sent = {*std::move(fitted), ReadAll(content), content.converted()};
    }
    return sent;
  }
  std::string ReadAll(FittedContent& content) {
    std::string all;
    while (true) {
      auto piece = Await(io_, content.Next());
      EXPECT_TRUE(piece.ok());
      if (!piece.ok() || *piece == nullptr) return all;
      all += **piece;
    }
  }

  asio::io_context io_;
};

Transaction EightBitMail(uint64_t bytes) {
  Transaction transaction;
  transaction.content_bytes = bytes;
  transaction.needs_8bit = true;
  return transaction;
}

const std::vector<std::string> kGreeting = {"Subject: x\r\n\r\nGr\xC3",
                                            "\xBC\xC3\x9F"
                                            "e aus der Stadt\r\n"};

TEST_F(FittedContentTest, GoesAsItIsWhereItCan) {
  Capabilities offers;
  offers.eight_bit_mime = true;
  const Sent sent = Send(kGreeting, offers, EightBitMail(38));
  EXPECT_EQ(sent.content, kGreeting[0] + kGreeting[1]);
  EXPECT_TRUE(sent.transaction.needs_8bit);
  EXPECT_EQ(sent.transaction.content_bytes, 38u);
  EXPECT_EQ(sent.converted, "");
}

TEST_F(FittedContentTest, IsConvertedForAHostWithoutEightBitMime) {
  const Sent sent = Send(kGreeting, Capabilities{}, EightBitMail(38));
  EXPECT_NE(sent.content.find("\r\n\r\nGr=C3=BC=C3=9F"
                              "e aus der Stadt\r\n"),
            std::string::npos);
  EXPECT_FALSE(sent.transaction.needs_8bit);
  EXPECT_EQ(sent.transaction.content_bytes, sent.content.size());
  EXPECT_EQ(sent.converted, "7bit");
}

TEST_F(FittedContentTest, LongLinesAreFoundInAnyPiece) {
  Capabilities offers;
  offers.eight_bit_mime = true;
  Transaction transaction;
  const Sent sent =
      Send({"Subject: x\r\n\r\n", std::string(600, 'x'), std::string(600, 'x') + "\r\n"}, offers,
           transaction);
  EXPECT_EQ(sent.transaction.content_bytes, sent.content.size());
  EXPECT_NE(sent.content.find("quoted-printable"), std::string::npos);
  EXPECT_EQ(sent.converted, "long lines");
}

TEST_F(FittedContentTest, ALineIsLongFrom999BytesOnWhereverItStands) {
  for (const size_t before : {0, 1, 500, 997, 998}) {
    for (const size_t bytes : {997, 998, 999}) {
      const std::string text = "Subject: x\r\n\r\n" + std::string(before, 'a') + "\r\n" +
                               std::string(bytes, 'b') + "\r\nend\r\n";
      EXPECT_EQ(Send({text}, Capabilities{}, Transaction()).converted,
                bytes > 998 ? "long lines" : "")
          << bytes << " behind " << before;
    }
  }
}

TEST_F(FittedContentTest, WhatCannotBeConvertedIsSaidBeforeItIsSent) {
  const std::vector<std::string> content = {
      "Content-Type: multipart/signed; boundary=s\r\n\r\n--s\r\n\r\n\xFC\r\n--s--\r\n"};
  const Sent sent = Send(content, Capabilities{}, EightBitMail(60));
  EXPECT_TRUE(sent.transaction.needs_8bit);
  EXPECT_EQ(sent.transaction.conversion_obstacle, "it has a signed part that must not be changed");
}

TEST_F(FittedContentTest, LongLinesThatMustNotChangeAreOfferedAsTheyAre) {
  Capabilities offers;
  offers.eight_bit_mime = true;
  const std::string content = "Content-Type: multipart/signed; boundary=s\r\n\r\n--s\r\n\r\n" +
                              std::string(1200, 'x') + "\r\n--s--\r\n";
  const Sent sent = Send({content}, offers, Transaction{});
  EXPECT_EQ(sent.content, content);
  EXPECT_EQ(sent.transaction.conversion_obstacle, "");
  EXPECT_EQ(sent.converted, "");
}

TEST_F(FittedContentTest, InternationalMailIsNotConverted) {
  Transaction transaction = EightBitMail(38);
  transaction.smtputf8 = transaction.utf8_headers = true;
  EXPECT_TRUE(Send(kGreeting, Capabilities{}, transaction).transaction.needs_8bit);
}

TEST_F(FittedContentTest, ContentThatCannotBeReadIsAnError) {
  Stored stored(kGreeting);
  stored.status = absl::DataLossError("gone");
  FittedContent content(stored);
  EXPECT_FALSE(Await(io_, content.Fit(Capabilities{}, EightBitMail(38))).ok());
}

}  // namespace
}  // namespace holdfast::smtp
