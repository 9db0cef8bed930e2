// The form of the rules that rewrite addresses, and what the report says of the differences.
// tests/e2e/interop/postfix_addresses.py compares their effect with a running Postfix.
#include <gtest/gtest.h>

#include <string>

#include "base/text.h"
#include "ops/cli/postfix/postfix_import.h"

namespace holdfast::cli {
namespace {

// `table` is the file /t.
PostfixImport ImportRelay(std::string_view main, const std::string& table) {
  PostfixSource source;
  source.main = format(
      "compatibility_level = 3.6\nmydestination =\nmyhostname = relay.x.example\n"
      "mynetworks = 127.0.0.0/8 10.0.0.0/8\nrelayhost = [hop.example]\n"
      "local_header_rewrite_clients = permit_mynetworks\n{}\n",
      main);
  source.main_name = "main.cf";
  source.postmaster = "ops@x.example";
  source.read = [&table](const std::string& path) {
    return path == "/t" ? std::optional(table) : std::nullopt;
  };
  return ImportPostfix(source);
}

std::string NotPossibleLines(const PostfixImport& result) {
  std::string text;
  for (const PostfixFinding& finding : result.findings) {
    if (finding.verdict == PostfixVerdict::kNotPossible) text += finding.text + "\n";
  }
  return text;
}

struct RewriteRow {
  const char* main;
  const char* table;
  const char* expected;
};

TEST(PostfixRewritesTest, WhatIsEqualHasNoNote) {
  for (const RewriteRow& row : std::initializer_list<RewriteRow>{
           {"sender_canonical_maps = hash:/t", "@a.example \"A, B\" <b@x.example>",
            "\"b@x.example\"\n  rewrite_in: [\"envelope_sender\", \"header_sender\"]"},
           {"smtp_generic_maps = hash:/t\nrecipient_delimiter = +", "a@a.example b@x.example",
            "[\"envelope_sender\", \"header_sender\", \"header_recipient\"]"},
           {"smtp_generic_maps = pcre:/t", "/^(.*)@(.*)$/ $1@x.example",
            "rewrite_sender: \"@x.example\""},
           {"smtp_generic_maps = static:b@x.example\nsmtp_header_checks = pcre:/t",
            "/^From:.*/ REPLACE From: Alerts <a@x.example>",
            "<b@x.example>\"\n  rewrite_in: [\"From\", \"envelope_sender\", "},
           {"virtual_alias_maps = hash:/t", "a@a.example Bo <b@x.example>, c (C)",
            "\"b@x.example\"\n  redirect_to: \"c@relay.x.example\"\n}"},
           {"header_checks = pcre:/t", "/^From:/ REPLACE From: =?utf-8?Q?B=C3=BCro?= <a@x.example>",
            "sender: \"=?utf-8?Q?B=C3=BCro?= <a@"},
           {"header_checks = pcre:/t", "/^From:/ REPLACE From: a@x.example (Alerts)", "\"Alerts"},
           {"header_checks = pcre:/t", "/^From:/ REPLACE From: Berg, Bo <a@x.example>", "Berg, Bo"},
           {"", "", "remove_headers: [\"content-length\", \"return-path\"]"}}) {
    const PostfixImport result = ImportRelay(row.main, row.table);
    EXPECT_NE(result.policy.find(row.expected), std::string::npos) << result.policy;
    EXPECT_EQ(NotPossibleLines(result), "") << row.main;
  }
}

TEST(PostfixRewritesTest, EachDifferenceIsNamed) {
  for (const RewriteRow& row : std::initializer_list<RewriteRow>{
           {"sender_canonical_maps = static:b@x.example", "", "null sender"},
           {"sender_canonical_maps = hash:/t", "a@a.example <>", "not a valid address"},
           {"canonical_maps = hash:/t\nrecipient_delimiter = +", "a@a.example b@x.example",
            "address extensions"},
           {"canonical_maps = pcre:/t", "/@a.example/ b@x.example", "exactly this name"},
           {"canonical_maps = pcre:/t", "/@nas/ b@x.example", "ALL mail is held"},
           {"smtp_generic_maps = hash:/t\nrelayhost =", "@a.example @x.example", "route first"},
           {"header_checks = pcre:/t", "/^From:(.*)</ REPLACE From: $1<b@x.example>",
            "write a rule"},
           {"header_checks = pcre:/t\nalways_bcc = a@x.example", "/^To:/ REDIRECT b@x.example",
            "makes its copies"},
           {"local_header_rewrite_clients = permit_inet_interfaces", "", "without a domain"},
           {"local_header_rewrite_clients = ldap:/t", "", "ldap:/t is not imported"},
           {"local_header_rewrite_clients =\nmasquerade_domains = x.example", "", "on loopback"},
           {"smtpd_sender_restrictions = hash:/t, reject", "x.example OK",
            "also apply to its mail"},
           {"smtpd_recipient_restrictions = reject_non_fqdn_recipient", "", "your own clients"},
           {"smtpd_sender_restrictions = hash:/t, reject", "x.example OK", "no untrusted clients"},
           {"header_checks = pcre:/t\nreceive_override_options = no_header_body_checks",
            "/^X-A:/ IGNORE", "despite no_header_body_checks"},
           {"message_drop_headers = bcc date", "", "a rule cannot remove date"},
           {"message_drop_headers =", "", "Bcc and Resent-Bcc are always removed"},
           {"mydestination = localhost", "", "also count as local"},
           {"compatibility_level = 0", "", "no domain is appended"}}) {
    const std::string lines = NotPossibleLines(ImportRelay(row.main, row.table));
    EXPECT_NE(lines.find(row.expected), std::string::npos) << row.main << "\n" << lines;
  }
}

}  // namespace
}  // namespace holdfast::cli
