#include "smtp/compose/field_values.h"

#include <gtest/gtest.h>

#include <array>

namespace holdfast::smtp {
namespace {

TEST(FieldValuesTest, RepairsOrRefusesStructuredValues) {
  const std::array<std::string_view, 3> cases[] = {
      {"Message-ID", "order-1042", "<order-1042@xn--bcher-kva.example>"},
      {"message-id", "<7>", "<7@xn--bcher-kva.example>"},
      {"Message-ID", "<7@x> (first)", "same"},
      {"Message-ID", "order 7", "refused"},
      {"Message-ID", "<>", "refused"},
      {"In-Reply-To", "abc@x", "<abc@x>"},
      {"In-Reply-To", "Your message <abc@x>", "same"},
      {"References", "<a@x>, b@x  <c@x>", "<a@x> <b@x> <c@x>"},
      {"References", "<a@x><b@x>", "same"},
      {"Date", "2026-12-27T11:00:00.5+01:00", "Sun, 27 Dec 2026 10:00:00 +0000"},
      {"Date", "2026-12-27 11:00:00 +0100", "Sun, 27 Dec 2026 10:00:00 +0000"},
      {"Date", "Sun Dec 27 2026 11:00:00 GMT+0100 (CET)", "Sun, 27 Dec 2026 10:00:00 +0000"},
      {"Date", "Sun, 27 Dec 2026 11:00:00 +0100 (CET)", "same"},
      {"Date", "7 Dec 26 11:00 CET", "same"},
      {"Date", "infinite-future", "refused"},
      {"Date", "27.12.2026", "refused"},
      {"List-Id", "\"Grüße\" <news.x>", "=?utf-8?B?R3LDvMOfZQ==?= <news.x>"},
      {"List-Id", "News <news.x>", "same"},
      {"List-Id", "ü\r\nBcc: <a@x>", "refused"},
  };
  for (const auto& [name, value, result] : cases) {
    EXPECT_EQ(RepairedValue(name, value, "a@bücher.example").value_or("refused"),
              result == "same" ? value : result);
  }
}

TEST(FieldValuesTest, UnfoldsAndDecodesButKeepsOtherLineBreaks) {
  EXPECT_EQ(UnfoldedValue("a\n b\r\n\tc\nBcc: d"), "a b c\nBcc: d");
  EXPECT_EQ(PlainText("=?ISO-2022-JP?B?GyRCOzNFRBsoQg==?= =?windows-1252?Q?=80?= 5"), "山田€ 5");
  for (const char* same : {"2  + 2 =?", "=?unknown?Q?a?=", "=?utf-8?Q?a?=\nBcc: d"}) {
    EXPECT_EQ(PlainText(same), same);
  }
}

}  // namespace
}  // namespace holdfast::smtp
