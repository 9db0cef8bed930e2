#include "smtp/mime/content_conversion.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "smtp/mime/decoded_parts.h"
#include "tests/testing/sizes.h"

namespace holdfast::smtp {
namespace {

constexpr bool kAscii = true;      // For a host without 8BITMIME.
constexpr bool kEightBit = false;  // For one that has it.

ContentPlan PlanOf(std::string_view content, bool ascii_only, size_t piece = 1 << 20) {
  ContentPlanner planner(ascii_only);
  for (size_t i = 0; i < content.size(); i += piece) planner.Feed(content.substr(i, piece));
  return planner.Finish();
}

std::string Convert(std::string_view content, bool ascii_only, size_t piece = 1 << 20) {
  const ContentPlan plan = PlanOf(content, ascii_only, piece);
  EXPECT_EQ(plan.obstacle, "");
  ContentConverter converter(plan);
  std::string out;
  for (size_t i = 0; i < content.size(); i += piece) {
    converter.Feed(content.substr(i, piece), out);
  }
  converter.Finish(out);
  return out;
}

size_t LongestLine(std::string_view text) {
  size_t longest = 0;
  while (!text.empty()) {
    const size_t line = std::min(text.find("\r\n"), text.size());
    longest = std::max(longest, line);
    text.remove_prefix(std::min(line + 2, text.size()));
  }
  return longest;
}

bool IsAscii(std::string_view text) {
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return static_cast<unsigned char>(c) < 0x80; });
}

TEST(ContentConversionTest, TextBecomesQuotedPrintable) {
  EXPECT_EQ(Convert("MIME-Version: 1.0\r\n"
                    "Content-Type: text/plain; charset=iso-8859-1\r\n"
                    "Content-Transfer-Encoding: 8bit\r\n"
                    "X-Last: 1\r\n\r\n"
                    "Gr\xFC\xDF = 1 \r\n\r\nend\t\r\n",
                    kAscii),
            "MIME-Version: 1.0\r\n"
            "Content-Type: text/plain; charset=iso-8859-1\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n"
            "X-Last: 1\r\n\r\n"
            "Gr=FC=DF =3D 1=20\r\n\r\nend=09\r\n");
}

TEST(ContentConversionTest, UnlabelledTextIsLabelled) {
  EXPECT_EQ(Convert("Subject: x\r\n\r\ncaf\xC3\xA9\r\n", kAscii),
            "Subject: x\r\n"
            "MIME-Version: 1.0\r\n"
            "Content-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n\r\n"
            "caf=C3=A9\r\n");
  EXPECT_NE(Convert("Subject: x\r\n\r\ncaf\xE9\r\n", kAscii).find("charset=unknown-8bit"),
            std::string::npos);
  // An unparsable Content-Type is replaced.
  EXPECT_EQ(
      Convert("Content-Type: text\r\nMIME-Version: 1.0\r\n\r\n\xC3\xA9t\xC3\xA9s et hiver\r\n",
              kAscii),
      "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n"
      "Content-Transfer-Encoding: quoted-printable\r\n\r\n=C3=A9t=C3=A9s et hiver\r\n");
}

TEST(ContentConversionTest, ContentWithoutHeaderGetsItsEmptyLine) {
  EXPECT_EQ(Convert("Received: x\r\nno field \xC3\xA9\r\n", kAscii),
            "Received: x\r\n"
            "MIME-Version: 1.0\r\n"
            "Content-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n\r\n"
            "no field =C3=A9\r\n");
}

TEST(ContentConversionTest, MostlyEightBitTextAndBinariesBecomeBase64) {
  EXPECT_EQ(Convert("MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n"
                    "\xD0\x94\xD0\xB0\r\n",
                    kAscii),
            "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: base64\r\n\r\n0JTQsA0K\r\n");
  const std::string binary = Convert("MIME-Version: 1.0\r\nContent-Type: application/pdf\r\n\r\n" +
                                         std::string(60, 'x') + "\xFF\r\n",
                                     kAscii);
  EXPECT_NE(binary.find("Encoding: base64\r\n\r\neHh4"), std::string::npos) << binary;
  EXPECT_EQ(LongestLine(binary), 76u);
}

constexpr std::string_view kMixed =
    "MIME-Version: 1.0\r\n"
    "Content-Type: multipart/mixed; boundary=\"=_b\"\r\n"
    "Content-Transfer-Encoding: 8bit\r\n\r\n"
    "preamble\r\n"
    "--=_b\r\n"
    "Content-Type: text/plain; charset=utf-8\r\n"
    "Content-Transfer-Encoding: 8bit\r\n\r\n"
    "Gr\xC3\xBC\xC3\x9F"
    "e und so weiter \r\n"
    "--=_b\r\n"
    "Content-Type: text/plain\r\n\r\n"
    "ascii = stays \r\n"
    "--=_b--\r\n"
    "epilogue\r\n";

TEST(ContentConversionTest, OnlyPartsThatNeedItChange) {
  EXPECT_EQ(Convert(kMixed, kAscii),
            "MIME-Version: 1.0\r\n"
            "Content-Type: multipart/mixed; boundary=\"=_b\"\r\n"
            "Content-Transfer-Encoding: 7bit\r\n\r\n"
            "preamble\r\n"
            "--=_b\r\n"
            "Content-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n\r\n"
            "Gr=C3=BC=C3=9F"
            "e und so weiter=20\r\n"
            "--=_b\r\n"
            "Content-Type: text/plain\r\n\r\n"
            "ascii = stays \r\n"
            "--=_b--\r\n"
            "epilogue\r\n");
  EXPECT_FALSE(PlanOf(kMixed, kEightBit).converts);
  EXPECT_EQ(Convert(kMixed, kEightBit), kMixed);
}

TEST(ContentConversionTest, LongLinesAreConvertedForEveryHost) {
  const std::string long_line(3000, 'x');
  const std::string content =
      "MIME-Version: 1.0\r\nContent-Type: text/html; charset=utf-8\r\n\r\n<p>" + long_line +
      "\xC3\xA9</p>\r\nshort \xC3\xA9\r\n";
  for (const bool ascii_only : {kAscii, kEightBit}) {
    const std::string converted = Convert(content, ascii_only);
    EXPECT_LE(LongestLine(converted), 76u);
    EXPECT_NE(converted.find("Encoding: quoted-printable"), std::string::npos);
    EXPECT_EQ(DecodedParts(converted), DecodedParts(content));
  }
  const std::string at_limit = "Subject: x\r\n\r\n" + std::string(998, 'x') + "\r\n";
  EXPECT_FALSE(PlanOf(at_limit, kAscii).converts);
  EXPECT_TRUE(PlanOf("Subject: x\r\n\r\n" + std::string(999, 'x') + "\r\n", kEightBit).converts);
}

TEST(ContentConversionTest, MessagesInMessagesAreConvertedInside) {
  EXPECT_EQ(Convert("MIME-Version: 1.0\r\nContent-Type: message/rfc822\r\n"
                    "Content-Transfer-Encoding: 8bit\r\n\r\n"
                    "Subject: caf\xC3\xA9\r\n\r\n\xC3\xA9 inside\r\n",
                    kAscii),
            "MIME-Version: 1.0\r\nContent-Type: message/rfc822\r\n"
            "Content-Transfer-Encoding: 7bit\r\n\r\n"
            "Subject: =?utf-8?Q?caf=C3=A9?=\r\n"
            "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n\r\n=C3=A9 inside\r\n");
}

TEST(ContentConversionTest, SignedPartsAreLeftAlone) {
  const std::string content =
      "MIME-Version: 1.0\r\nContent-Type: multipart/signed; boundary=s; micalg=sha-256\r\n\r\n"
      "--s\r\nContent-Type: text/plain\r\n\r\nGr\xC3\xBC\xC3\x9F"
      "e\r\n--s\r\n\r\nsig\r\n--s--\r\n";
  EXPECT_EQ(PlanOf(content, kAscii).obstacle, "it has a signed part that must not be changed");
  EXPECT_EQ(PlanOf(content, kEightBit).obstacle, "");
  EXPECT_EQ(Convert(content, kEightBit), content);
  // Sibling parts in a mailing list's own multipart are still converted.
  const std::string ascii_signed =
      "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=m\r\n\r\n--m\r\n"
      "Content-Type: multipart/signed; boundary=s\r\n\r\n--s\r\n\r\nGr=FCn "
      "\r\n--s--\r\n\r\n--m\r\n\r\n"
      "list f\xC3\xBCr\r\n--m--\r\n";
  const std::string converted = Convert(ascii_signed, kAscii);
  EXPECT_NE(converted.find("--s\r\n\r\nGr=FCn \r\n--s--\r\n\r\n--m\r\n"), std::string::npos);
  EXPECT_NE(converted.find("\r\n\r\nlist f=C3=BCr\r\n--m--\r\n"), std::string::npos) << converted;
}

TEST(ContentConversionTest, EncodedPartsThatBreakTheirRulesAreMended) {
  const std::string line(1200, 'A');
  const std::string base64 =
      "Content-Type: image/png\r\nContent-Transfer-Encoding: BASE64\r\n\r\n" + line + "\r\n";
  const std::string wrapped = Convert(base64, kEightBit);
  EXPECT_EQ(LongestLine(wrapped), 76u);
  EXPECT_EQ(DecodedParts(wrapped), DecodedParts(base64));
  const std::string quoted =
      "MIME-Version: 1.0\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n"
      "f=C3=BCr \xC3\xBC =\r\n" +
      std::string(75, 'x') + "=\r\n" + std::string(76, 'y') + "\r\n";
  EXPECT_EQ(Convert(quoted, kAscii),
            "MIME-Version: 1.0\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n"
            "f=C3=BCr =C3=BC =\r\n" +
                std::string(75, 'x') + "=\r\n" + std::string(76, 'y') + "\r\n");
}

TEST(ContentConversionTest, NoSoftBreakMakesADelimiter) {
  const std::string content =
      "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n" +
      std::string(75, 'x') + "--b\r\n\xC3\xA9\r\n--b--\r\n";
  const std::string converted = Convert(content, kAscii);
  EXPECT_EQ(DecodedParts(converted), DecodedParts(content));
  EXPECT_NE(converted.find("=\r\n=2D-b\r\n"), std::string::npos) << converted;
}

TEST(ContentConversionTest, StructureBeyondTheLimitsIsAnObstacleNotAMistake) {
  std::string parts = "Content-Type: multipart/mixed; boundary=b\r\n\r\n";
  for (size_t i = 0; i < ContentPlanner::kPartsMax; ++i) parts += "--b\r\n\r\n";
  EXPECT_EQ(PlanOf(parts + "\xFC\r\n", kAscii).obstacle, "it has more than 10000 parts");
  EXPECT_FALSE(PlanOf(parts + std::string(2000, 'x') + "\r\n", kEightBit).converts);
  std::string deep;
  for (size_t i = 0; i <= MimeReader::kLevelsMax; ++i) {
    deep += "Content-Type: multipart/mixed; boundary=b" + std::to_string(i) + "\r\n\r\n--b" +
            std::to_string(i) + "\r\n";
  }
  EXPECT_EQ(PlanOf(deep + "\r\n\xFC\r\n", kAscii).obstacle,
            "its MIME parts are nested deeper than the limit of 100 levels");
  const std::string long_boundary(MimeReader::kBoundaryBytesMax + 1, 'b');
  EXPECT_EQ(PlanOf("Content-Type: multipart/mixed; boundary=" + long_boundary + "\r\n\r\n\xFC\r\n",
                   kAscii)
                .obstacle,
            "a MIME boundary is longer than 200 bytes or is not printable ASCII");
}

// At most the current field is buffered, whatever the content.
TEST(ContentConversionTest, HoldsLittleWhateverTheContent) {
  constexpr size_t kBytes = kFullSize ? 3 << 20 : 1 << 19;
  std::string words, folded;
  while (words.size() < kBytes) words += "word \xC3\xA9 ";
  while (folded.size() < kBytes) folded += "\r\n \xC3\xA9t\xC3\xA9";
  const std::string block(kBytes, '\xFF');
  for (const std::string& content :
       {"Subject: " + words + "\r\n\r\nx\r\n", "To: x" + folded + "\r\n\r\nx\r\n",
        "X: " + std::string(kBytes, 'x') + "\r\n\r\nx\r\n", "Subject: x\r\n\r\n" + block,
        "Subject: x\r\n\r\n" + words,
        "Content-Type: multipart/mixed; boundary=b\r\n\r\n--" + block}) {
    constexpr size_t kPiece = 10'000;
    const ContentPlan plan = PlanOf(content, kAscii, kPiece);
    ContentConverter converter(plan);
    size_t fed = 0;
    size_t made = 0;
    while (fed < content.size()) {
      std::string out;
      converter.Feed(std::string_view(content).substr(fed, kPiece), out);
      fed += std::min(kPiece, content.size() - fed);
      made += out.size();
      ASSERT_LE(out.size(), 5 * (kPiece + 2 * MimeReader::kFieldBytesMax)) << content.substr(0, 60);
      ASSERT_LE(fed, made + 2 * MimeReader::kFieldBytesMax + kPiece) << content.substr(0, 60);
    }
  }
}

// Planning and conversion split the content at different positions.
TEST(ContentConversionTest, ALineTooLongToHoldIsSoHoweverCut) {
  const std::string parts = "--b\r\n\r\n\xFC 1\r\n--b\r\n\r\n\xFC 2\r\n";
  const std::string type = "Content-Type: multipart/mixed; boundary=b\r\n\r\n";
  for (const std::string& content :
       {type + parts + "--b--" + std::string(400, ' ') + "\r\n" + parts + parts,
        type + parts + "--b" + std::string(400, '\t') + "\r\n\r\n\xFC 3\r\n",
        "Content-Type: multipart/mixed; x=" + std::string(70'000, 'x') + "; boundary=b\r\n\r\n" +
            parts,
        "Content-Type: multipart/mixed; x=" + std::string(70'000, ' ') + "; boundary=b\r\n\r\n" +
            parts,
        "Subject: " + std::string(65'526, 'x') + " \xFC\r\n" + type + parts}) {
    for (const size_t piece : {1, 100, 4096, 66'000}) {
      const ContentPlan plan = PlanOf(content, kAscii);
      ContentConverter whole(plan), pieces(plan);
      std::string wanted, out;
      whole.Feed(content, wanted);
      whole.Finish(wanted);
      for (size_t i = 0; i < content.size(); i += piece) {
        pieces.Feed(std::string_view(content).substr(i, piece), out);
      }
      pieces.Finish(out);
      EXPECT_TRUE(out == wanted) << content.substr(0, 60) << " in pieces of " << piece;
    }
  }
}

// --- from seeds ---

class Mail {
 public:
  explicit Mail(uint64_t seed) : random_(seed) {}

  std::string Make() {
    return "From: <a@b>\r\nSubject: " + Text(30) + "\r\nMIME-Version: 1.0\r\n" + Part(0);
  }

 private:
  std::string Text(size_t bytes_max) {
    constexpr std::string_view kOften = "abc  =-.\t_xyz";
    std::string text;
    const bool eight_bit = random_.OneIn(2);
    for (uint64_t left = random_.Below(bytes_max + 1); left > 0; --left) {
      text += eight_bit && random_.OneIn(8) ? static_cast<char>(random_.Between(0x80, 0xFF))
                                            : kOften[random_.Below(kOften.size())];
    }
    return text;
  }
  std::string Body() {
    std::string body;
    for (uint64_t lines = random_.Below(6); lines > 0; --lines) {
      body += Text(random_.OneIn(8) ? 3000 : 90) + "\r\n";
    }
    return body + Text(20);
  }
  std::string Part(int depth) {
    const uint64_t kind = random_.Below(depth < 4 ? 6 : 4);
    const std::string encoding =
        random_.OneIn(2) ? "Content-Transfer-Encoding: 8bit\r\n" : std::string();
    if (kind == 0) return "\r\n" + Body();
    if (kind < 3) return encoding + "Content-Type: text/html\r\n\r\n" + Body();
    if (kind == 3) return "Content-Type: image/gif\r\n" + encoding + "\r\n" + Body();
    if (kind == 4)
      return encoding + "Content-Type: message/rfc822\r\n\r\nTo: x\r\n" + Part(depth + 1);
    const std::string boundary = "b" + std::to_string(++boundaries_);
    std::string part =
        encoding + "Content-Type: multipart/mixed; boundary=" + boundary + "\r\n\r\n";
    for (uint64_t parts = random_.Between(1, 4); parts > 0; --parts) {
      part += "--" + boundary + "\r\n" + Part(depth + 1) + "\r\n";
    }
    return random_.OneIn(5) ? part : part + "--" + boundary + "--\r\n";
  }

  Random random_;
  int boundaries_ = 0;
};

TEST(ContentConversionTest, WhoDecodesHasTheSameOctets) {
  constexpr int kSeeds = kFullSize ? 1500 : 150;
  int converted = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const std::string content = Mail(seed).Make();
    for (const bool ascii_only : {kAscii, kEightBit}) {
      SCOPED_TRACE(seed);
      const std::string out = Convert(content, ascii_only);
      ASSERT_EQ(DecodedParts(out), DecodedParts(content));
      ASSERT_LE(LongestLine(out), 998u);
      ASSERT_TRUE(!ascii_only || IsAscii(out));
      ASSERT_EQ(Convert(content, ascii_only, 1), out);
      ASSERT_EQ(Convert(content, ascii_only, 7 + seed % 90), out);
      // Converted content needs no further conversion.
      ASSERT_FALSE(PlanOf(out, ascii_only).converts);
      converted += PlanOf(content, ascii_only).converts ? 1 : 0;
    }
  }
  EXPECT_GT(converted, kSeeds * 2 / 3);
}

}  // namespace
}  // namespace holdfast::smtp
