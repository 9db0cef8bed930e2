#include "node/lists/recipient_list.h"

#include <gtest/gtest.h>

#include <string>

#include "base/text.h"

namespace holdfast::lists {
namespace {

// The addresses separated by blanks, or else the first problem as "LINE: text".
std::string RecipientsIn(std::string_view bytes, const RecipientFileOptions& options = {}) {
  const RecipientFile file = ReadRecipientFile(bytes, options);
  if (!file.problems.empty()) {
    return format("{}: {}", file.problems.first()[0].line, file.problems.first()[0].text);
  }
  std::string text;
  for (const auto& [domain, list] : file.domains) {
    if (list.accepts_all) text += format("@{} ", domain);
    for (const std::string& name : list.local_parts) text += ListAddress{name, domain}.Text() + ' ';
  }
  return text.substr(0, text.size() - 1);
}

std::string AsUtf16(std::string_view ascii, bool little_endian) {
  std::string bytes;
  for (const char c : ascii) bytes += little_endian ? std::string{c, '\0'} : std::string{'\0', c};
  return bytes;
}

constexpr std::string_view kAnnaAndBen = "anna@a.example ben@b.example";

constexpr std::string_view kFilesOfAnnaAndBen[] = {
    "anna@a.example\nben@b.example",
    "# Exported today\n\n  Ben@B.Example. \n\tanna@a.example # Sales\nanna@a.example\n",
    "<anna@a.example>,\n\"ben@b.example\",\n",
    "Anna Smith <anna@a.example>\nSMTP:ben@b.example\n",
    "anna@a.example OK\nben@b.example\tx\n",
    "a.example anything\nanna@a.example x@c.example,\n  y@c.example\nben@b.example z@c.example\n",
    "anna@a.example:{ARGON2I}$m=65536,t=3,p=1$c2FsdA:5000:5000::/home/anna::\nben@b.example:x\n",
    "anna@a.example|{SHA512-CRYPT}$6$abc\nben@b.example|{SHA512-CRYPT}$6$def\n",
    "anna@a.example,Anna\nben@b.example,\"Miller, Ben\"\n",
    "Smith, Anna;anna@a.example\nMiller, Ben;ben@b.example\n",
    "Anna\t\tanna@a.example\nBen\tx\tben@b.example\n",
    "Smith, Anna <anna@a.example>\nben@b.example\n",
    "\"Full\nname\",Email\nAnna,anna@a.example\nBen,ben@b.example\n",
    "dn: mail=anna@a.example,ou=Users\nmail: anna@a.example\nshadowAddress: ben@b.example\n",
    "Email\nanna@a.example\nben@b.example\n",
    "sep=;\nName;E-Mail;Manager\nAnna;anna@a.example;boss@c.example\n;;\nBen;ben@b.example;\n",
    "Mail users,,\n\nName,Note,Email\nAnna,\"two\n# lines\",anna@a.example\nBen,,ben@b.example\n",
    "Name|Email\nAnna|anna@a.example\nRoom 1|\nName|Email\nBen|ben@b.example\n",
    "Name,Proxy addresses\nAnna,SMTP:anna@a.example+SIP:a@c.example+smtp:ben@b.example\n",
    "user,domain,password\nanna,a.example,x\nben,b.example,y\n",
    "#TYPE Selected.Mailbox\n\"Alias\",\"EmailAddresses\"\n"
    "\"anna\",\"SIP:a@c.example SMTP:anna@a.example X500:/o=Org/ou=First Group (FY)/cn=anna\"\n"
    "\"ben\",\"X400:C=US;A= ;P=Org;S=Ben;;smtp:ben@b.example\"\n",
    "dn: CN=Anna,DC=a\nchangetype: add\nproxyAddresses: X400:c=US;a= ;p=A\n"
    "proxyAddresses: SMTP:an\n na@a.example\nproxyAddresses: sip:a@c.example\n"
    "userPrincipalName: a@c.example\n\ndn:: Q049QmVu\nproxyAddresses:: c210cDpiZW5AYi5leGFtcGxl\n",
    "# extended\n LDIF\nversion: 1\n\ndn: uid=anna\nmail: anna@a.example\n"
    "mailAlternateAddress;x-old: ben@b.example\n\nsearch: 2\nresult: 0 Success\n",
};

TEST(RecipientFileTest, EachFormatIsReadInEachEncodingAndWithEachLineEnd) {
  for (const std::string_view file : kFilesOfAnnaAndBen) {
    for (const std::string_view line_end : {"\n", "\r\n", "\r"}) {
      std::string text;
      for (const char c : file) text += c == '\n' ? line_end : std::string_view(&c, 1);
      for (const std::string& bytes :
           {text, format("\xEF\xBB\xBF{}", text), format("\xFF\xFE{}", AsUtf16(text, true)),
            format("\xFE\xFF{}", AsUtf16(text, false))}) {
        EXPECT_EQ(RecipientsIn(bytes), kAnnaAndBen) << file;
      }
    }
  }
}

TEST(RecipientFileTest, MalformedAndAmbiguousLinesAreReportedByNumber) {
  for (const auto& [file, problem] : std::initializer_list<std::pair<const char*, const char*>>{
           {"a@a.example\n\nb.a.example\n", "3: `b.a.example` is not a mail address"},
           {"a@a.example OK\nb.a.example OK\n", "2: `b.a.example` is not a mail address"},
           {"a@a.example\nb@a..example\n", "2: `b@a..example` is not a valid"},
           {"a@a.example\nb @a.example\n", "2: the address has a blank"},
           {"a@a.example\nb@a.example, c@a.example\n", "2: the line has several addresses"},
           {"a@a.example\nb@a.example,c@a.example\n", "2: `b@a.example` is followed by `,`"},
           {"a@a.example OK\n b@a.example OK\n", "2: the line begins with a blank"},
           {"ä@a.example\nj\xF6rg@a.example\n", "2: this line is not valid UTF-8"},
           {"a@a.example\nb\uFFFD@a.example\n", "2: `b\uFFFD@a.example` contains a damaged"},
           {"a@a.example\n*@a.example\n", "2: `*@a.example` is not a wildcard; write `@a.example`"},
           {"a@a.example OK\nb@a.example REJECT\n", "2: the entry refuses"},
           {"a@a.example 500\nb@a.example\tdiscard it\n", "2: the entry refuses"},
           {"a@a.example OK\nb@a.example 550 5.1.1 Gone\n", "2: the entry refuses"},
           {"a@a.example OK\nb@a.example\n  REJECT\n", "3: the entry refuses"},
           {"a@a.example,b@a.example\n", "1: there are addresses in columns 1, 2"},
           {"Name,Email\nSmith, Anna,a@a.example\n", "2: the row has 3 cells"},
           {"Name,Email\nAnna,a@a.example\nBen b@a.example\n", "3: the row ends before"},
           {"Name,Email\nA,a@a.example\n\"Ben,b@a.example\nC,c@a.example\n", "3: a double quote"},
           {"Name,Email\nA,a@a.example\n\"B\"x,b@a.example\n", "3: misplaced double quote"},
           {"Email,proxyAddresses\na@a.example,System.String[]\n", "2: `System.String[]` is not"},
           {"dn: a\nmail:: !!\n", "2: the value after `::` is not valid base64"},
           {"dn: a\nmail:< file:///x\n", "2: a value from a URL"},
           {"dn: a\nmail: a@a.exam\nple\n", "3: expected `attribute: value`"},
           {"dn: a\nchangetype: delete\n", "2: this is a change record"},
           {"dn: a\nmail: a@a.example\n\nresult: 4 Size limit exceeded\n", "4: the export is inc"},
       }) {
    EXPECT_TRUE(RecipientsIn(file).starts_with(problem)) << file << RecipientsIn(file);
  }
  EXPECT_TRUE(RecipientsIn(std::string("PK\3\4\0\0x", 7)).starts_with("0: this is a spread"));
  EXPECT_TRUE(
      RecipientsIn(std::string("\xFF\xFEx\0y", 5)).starts_with("1: this line is not valid UTF-16"));
}

TEST(RecipientFileTest, TargetsThatAreNotKeysAreReturnedWithTheirLines) {
  const RecipientFile file = ReadRecipientFile(
      "info@a.example Anna@a.example, x@b.example,\n  ben@a.example\n"
      "all@a.example info@a.example # carl@a.example\n");
  ASSERT_EQ(file.domains.size(), 1u);
  EXPECT_EQ(file.domains.at("a.example").only_targets,
            (std::map<std::string, size_t, std::less<>>{{"anna", 1}, {"ben", 2}}));
}

TEST(RecipientFileTest, NoProblemShowsAPasswordHash) {
  for (const char* const line : {"ben:secret", "ben@@a.example:secret", "ben secret",
                                 "ben@a.example,secret", "ben@a.example|secret"}) {
    const std::string problem = RecipientsIn(format("anna@a.example:x\n{}\n", line));
    EXPECT_TRUE(problem.starts_with("2: ")) << problem;
    EXPECT_EQ(problem.find("secret"), std::string::npos) << problem;
  }
}

TEST(RecipientFileTest, AddressesAreNormalized) {
  EXPECT_EQ(RecipientsIn("jörg@bücher.example\n\"a b\"@a.example\n\"C\"@a.example\n@b.example OK"),
            "\"a b\"@a.example c@a.example @b.example jörg@xn--bcher-kva.example");
  EXPECT_EQ(RecipientsIn("Name,Email\nJ\xF6rg,j@a.example\n"), "j@a.example");
  EXPECT_EQ(RecipientsIn("o'brien@a.example\u00A0\n"), "o'brien@a.example");
}

TEST(RecipientFileTest, OptionsSelectColumnsAndQualifyNames) {
  EXPECT_EQ(RecipientsIn("mail\nanna\n", {"a.example", {}}), "anna@a.example mail@a.example");
  EXPECT_EQ(RecipientsIn("x@c.example,anna@a.example,ben@b.example\n", {"", {"2", "3"}}),
            kAnnaAndBen);
  EXPECT_EQ(RecipientsIn("Old;New\nx@c.example;anna@a.example\n", {"", {"new"}}), "anna@a.example");
  EXPECT_EQ(RecipientsIn("Name,Email\nA,a@a.example\n", {"", {"Nope"}}),
            "1: there is no column `Nope`");
  EXPECT_EQ(RecipientsIn("dn: a\nmail: x@c.example\nuid: anna\n", {"a.example", {"uid"}}),
            "anna@a.example");
}

TEST(RecipientFileTest, WhatWasSkippedIsNoted) {
  const RecipientFile file = ReadRecipientFile("Email,Manager\na@a.example,m@a.example\n,n@a.x\n");
  EXPECT_EQ(file.format, "CSV, column `Email`");
  ASSERT_EQ(file.notes.size(), 2u);
  EXPECT_TRUE(file.notes[0].starts_with("addresses in column `Manager` were not read"));
  EXPECT_TRUE(file.notes[1].ends_with("1, from line 3"));
  EXPECT_EQ(ReadRecipientFile("a@a.example b@a.example\n").notes.size(), 1u);
}

TEST(RecipientFileTest, AllProblemsAreCountedAndTheFirstAreKept) {
  std::string text;
  for (int i = 0; i < 100; ++i) text += "nobody\n";
  const ListProblems problems = ReadRecipientFile(text).problems;
  EXPECT_EQ(problems.count(), 100u);
  EXPECT_EQ(problems.first().size(), ListProblems::kKeptMax);
}

TEST(RecipientFileTest, UnreadAttributesWithFurtherAddressesAreReturned) {
  const RecipientFile file = ReadRecipientFile(
      "dn: mail=a@a.example,o=x\nuid: A@a.example\nmail: a@a.example\notherMailbox:: "
      "YkBhLmV4YW1wbGU=\n");
  EXPECT_EQ(file.unread, (decltype(file.unread){{"otherMailbox", {{"a.example", 4}}}}));
}

TEST(RecipientFileTest, AnInvisibleCharacterIsRemovedAndNoted) {
  EXPECT_EQ(RecipientsIn("b\u200B@a.example\n"), "b@a.example");
  EXPECT_EQ(ReadRecipientFile("b\u200B@a.example\n").notes.size(), 1u);
}

}  // namespace
}  // namespace holdfast::lists
