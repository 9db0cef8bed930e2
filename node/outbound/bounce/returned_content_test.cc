#include "node/outbound/bounce/returned_content.h"

#include <gtest/gtest.h>

#include <string>

namespace holdfast::node {
namespace {

TEST(ReturnedContentTest, TheWholeIsConverted) {
  const ReturnedContent returned = MakeReturnedContent(
      "Subject: f\xC3\xBCr\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n"
      "\xC3\xBC und anderes\r\n",
      true);
  EXPECT_TRUE(returned.full);
  EXPECT_EQ(returned.bytes,
            "Subject: =?utf-8?Q?f=C3=BCr?=\r\nMIME-Version: 1.0\r\n"
            "Content-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n\r\n=C3=BC und anderes\r\n");
}

TEST(ReturnedContentTest, PlainMailStaysAsItWas) {
  const std::string plain = "Subject: x\r\nX: a\r\n b\r\n\r\ntext \r\n";
  EXPECT_EQ(MakeReturnedContent(plain, true).bytes, plain);
  EXPECT_EQ(MakeReturnedContent(plain, false).bytes, "Subject: x\r\nX: a\r\n b\r\n");
}

TEST(ReturnedContentTest, WhatCannotBeConvertedReturnsItsHeader) {
  const ReturnedContent is_signed = MakeReturnedContent(
      "Subject: \xC3\xBC x\r\nContent-Transfer-Encoding: 8bit\r\n"
      "Content-Type: multipart/signed; boundary=s\r\n\r\n--s\r\n\r\n\xC3\xBC\r\n--s--\r\n",
      true);
  EXPECT_FALSE(is_signed.full);
  EXPECT_EQ(is_signed.bytes,
            "Subject: =?utf-8?B?w7w=?= x\r\nContent-Transfer-Encoding: 8bit\r\n"
            "Content-Type: multipart/signed; boundary=s\r\n");
  const ReturnedContent odd_id =
      MakeReturnedContent("Message-ID: <\xC3\xBC@b>\r\nSubject: x\r\n\r\ntext\r\n", true);
  EXPECT_FALSE(odd_id.full);
  EXPECT_EQ(odd_id.bytes, "Message-ID: <\xC3\xBC@b>\r\nSubject: x\r\n");
}

}  // namespace
}  // namespace holdfast::node
