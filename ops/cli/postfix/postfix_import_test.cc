// The import grants no more than Postfix did, weakens no TLS level, and reports each difference.
// tests/e2e/interop/postfix_differential.py checks the same against a running Postfix.
#include "ops/cli/postfix/postfix_import.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::cli {
namespace {

using Files = std::map<std::string, std::string>;

constexpr std::string_view kClientServices =
    "smtp unix - - n - - smtp\nrelay unix - - n - - smtp\n";

class Imported {
 public:
  explicit Imported(std::string_view main, std::string_view master = "", const Files& files = {}) {
    PostfixSource source;
    source.main = format("compatibility_level = 3.6\nmydestination =\n{}\n", main);
    source.main_name = "main.cf";
    if (!master.empty()) source.master = format("{}\n{}", master, kClientServices);
    source.machine = "vm";
    source.read = [&files](const std::string& path) {
      return files.contains(path) ? std::optional(files.at(path)) : std::nullopt;
    };
    result_ = ImportPostfix(source);
    const auto policy = node::ReadPolicy(result_.policy, {.beyond_loopback = true});
    EXPECT_TRUE(policy.ok()) << result_.policy;
    policy_ = policy.settings;
  }

  // "10.0.0.0/8 127.0.0.0/8".
  std::string Trusted() const {
    std::string text;
    for (const node::Network& network : policy_.trusted_networks) {
      text += (text.empty() ? "" : " ") + network.ToString();
    }
    return text;
  }
  // ".corp.example corp.example(1)": with the number of recipients, if there is a list.
  std::string Relayed() const {
    const std::map sorted(policy_.relay_domains.begin(), policy_.relay_domains.end());
    std::string text;
    for (const auto& [name, domain] : sorted) {
      text += (text.empty() ? "" : " ") + name;
      if (domain.recipients) text += format("({})", domain.recipients->size());
    }
    return text;
  }
  // All that the NOT POSSIBLE lines say of a setting.
  std::string Lost(std::string_view name) const {
    std::string text;
    for (const PostfixFinding& finding : result_.findings) {
      if (finding.name == name && finding.verdict == PostfixVerdict::kNotPossible) {
        text += finding.text + "\n";
      }
    }
    return text;
  }
  bool IsTaken(std::string_view name) const {
    return std::any_of(result_.findings.begin(), result_.findings.end(), [&](const auto& finding) {
      return finding.name == name && finding.verdict == PostfixVerdict::kTakenOver;
    });
  }
  const std::string& policy() const { return result_.policy; }
  const node::PolicySettings& settings() const { return policy_; }
  const PostfixImport& result() const { return result_; }
  const std::string& node_file() const { return result_.node_file; }

 private:
  PostfixImport result_;
  node::PolicySettings policy_;
};

::testing::AssertionResult Has(const std::string& text, std::string_view part) {
  return ::testing::AssertionResult(text.find(part) != std::string::npos)
         << "`" << part << "` in:\n"
         << text;
}

constexpr std::string_view kNobody = "0.0.0.0/32";

Imported WithNetworks(std::string_view main, std::string_view master = "",
                      const Files& files = {}) {
  return Imported(format("mynetworks = 10.0.0.0/8\nrelay_domains = corp.example\n{}", main), master,
                  files);
}

TEST(PostfixAccessTest, RestrictionsCountInTheirOrderAndEveryListMustPermit) {
  for (const std::string_view lists : {
           "smtpd_relay_restrictions = reject_unauth_destination, permit_mynetworks, reject",
           "smtpd_recipient_restrictions = reject_unauth_destination",
           "smtpd_client_restrictions = permit_sasl_authenticated, reject",
           "smtpd_sender_restrictions = defer_if_permit, permit_mynetworks",
           "smtpd_end_of_data_restrictions = defer",
           "smtpd_helo_restrictions = permit_mynetwork",
           "smtpd_sender_restrictions = check_sender_access static:REJECT",
           "smtpd_restriction_classes = a\na = reject\nsmtpd_client_restrictions = a, permit",
           "smtpd_restriction_classes = a\na = a a\nsmtpd_client_restrictions = a",
           "smtpd_tls_security_level = encrypt",
       }) {
    const Imported imported = WithNetworks(lists);
    EXPECT_EQ(imported.Trusted(), kNobody) << lists;
    EXPECT_TRUE(Has(imported.Lost("mynetworks"), "10.0.0.0/8: not trusted")) << lists;
    EXPECT_FALSE(imported.IsTaken("mynetworks")) << lists;
  }
}

TEST(PostfixAccessTest, MynetworksAreTrustedWhicheverListPermitsThem) {
  for (const std::string_view lists : {
           "",
           "smtpd_client_restrictions = warn_if_reject reject",
           "smtpd_relay_restrictions = permit\nsmtpd_recipient_restrictions = permit_mynetworks "
           "reject",
           "smtpd_client_restrictions = reject_rbl_client bl.example, permit_mynetworks",
       }) {
    EXPECT_EQ(WithNetworks(lists).Trusted(), "10.0.0.0/8") << lists;
  }
}

TEST(PostfixBlocklistsTest, AListIsImportedIfItCouldRefuseAnUntrustedClient) {
  const Imported imported = WithNetworks(
      "smtpd_recipient_restrictions = permit_mynetworks,\n"
      "  check_client_access inline:{192.0.2.7=OK, 198.51.100=OK, 198.51.100.9=DUNNO},\n"
      "  reject_rbl_client a.example=127.0.0.[0..3;9], reject_rbl_client b.example,\n"
      "  warn_if_reject reject_rbl_client warns.example, permit, reject_rbl_client late.example");
  EXPECT_TRUE(
      Has(imported.policy(), "zone: \"a.example\" codes: \"127.0.0.2-3\" codes: \"127.0.0.9\" }"));
  EXPECT_TRUE(Has(imported.policy(), "blocklists { name: \"b.example\" zone: \"b.example\" }"));
  EXPECT_FALSE(Has(imported.policy(), "warns.example"));
  EXPECT_FALSE(Has(imported.policy(), "late.example"));
  EXPECT_TRUE(Has(imported.policy(), "blocklist_exceptions: \"192.0.2.7"));
  // The exception would also cover 198.51.100.9, which Postfix checked.
  EXPECT_FALSE(Has(imported.policy(), "blocklist_exceptions: \"198.51.100"));
  EXPECT_TRUE(Has(imported.Lost("smtpd_recipient_restrictions"), "198.51.100.0/24 is now checked"));
}

TEST(PostfixBlocklistsTest, AnAccessKeyIsOnlyInASecret) {
  const Imported imported = WithNetworks(
      "smtpd_client_restrictions = reject_rbl_client key7.zen.dq.spamhaus.net,\n"
      "  reject_rhsbl_client key7.dbl.dq.spamhaus.net,\n"
      "  reject_rbl_client key7.sbl.dq.spamhaus.net=127.[0..1].0.2");
  ASSERT_EQ(imported.result().secrets.size(), 1u);
  EXPECT_EQ(imported.result().secrets[0].password, "key7.zen.dq.spamhaus.net");
  EXPECT_TRUE(Has(imported.policy(), "zone_secret: \"zen.dq.spamhaus.net-zone\""));
  const std::string lost = imported.Lost("smtpd_client_restrictions");
  EXPECT_TRUE(Has(lost, "sbl.dq.spamhaus.net is not checked"));
  EXPECT_FALSE(Has(imported.policy() + lost, "key7"));
}

TEST(PostfixBlocklistsTest, PostscreenListsAreImportedIfTheyReachTheThresholdAlone) {
  constexpr std::string_view kMaster = "smtp inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd";
  constexpr std::string_view kSites =
      "postscreen_dnsbl_threshold = 2\n"
      "postscreen_dnsbl_sites = a.example*2 b.example allow.example*-3\n";
  const Imported imported =
      WithNetworks(format("{}postscreen_dnsbl_action = enforce", kSites), kMaster);
  EXPECT_TRUE(Has(imported.policy(), "zone: \"a.example\""));
  EXPECT_FALSE(Has(imported.policy(), "b.example"));
  EXPECT_TRUE(Has(imported.Lost("postscreen_dnsbl_sites"), "b.example, allow.example"));
  EXPECT_FALSE(Has(WithNetworks(kSites, kMaster).policy(), "blocklists"));
}

TEST(PostfixChecksTest, RestrictionsKeepTheirOrderCodeAndMode) {
  const Imported imported = WithNetworks(
      "smtpd_helo_restrictions = warn_if_reject reject_non_fqdn_hostname, reject_unknown_client,\n"
      "  permit, reject_non_fqdn_sender");
  EXPECT_TRUE(Has(imported.policy(), "require: FQDN_HELO\n  record_only: true\n}"));
  EXPECT_TRUE(Has(imported.policy(), "require: CONFIRMED_REVERSE_DNS\n  action: DEFER\n}"));
  EXPECT_FALSE(Has(imported.policy(), "FQDN_SENDER"));
  EXPECT_TRUE(Has(imported.Lost("smtpd_helo_restrictions"), "not made for your own clients"));
}

TEST(PostfixChecksTest, WhatATableNoLongerDoesIsReported) {
  const Imported imported = WithNetworks(
      "smtpd_relay_restrictions = check_sender_access hash:/senders, permit_mynetworks,\n"
      "  reject_unauth_destination, reject_rbl_client bl.example",
      "", {{"/senders", "a@x.example OK\nx.example 550 5.7.1 Go away\n*.y.example REJECT\n"}});
  EXPECT_TRUE(Has(imported.policy(), "senders: \"a@x.example\"\n  skip_blocklists: true"));
  EXPECT_TRUE(Has(imported.policy(), "text: \"Go away\""));
  for (const char* const part : {"does not permit relaying", "*.y.example"}) {
    EXPECT_TRUE(Has(imported.Lost("smtpd_relay_restrictions"), part));
  }
}

TEST(PostfixChecksTest, ATableThatConcernsOnlyRelayingIsReported) {
  const Imported imported = WithNetworks(
      "smtpd_relay_restrictions = permit_auth_destination, permit_mynetworks,\n"
      "  check_sender_access inline:{a@x.example=OK, b@x.example=REJECT}, reject");
  EXPECT_FALSE(Has(imported.policy(), "inbound_checks"));
  EXPECT_TRUE(Has(imported.Lost("smtpd_relay_restrictions"), "does not permit relaying"));
}

TEST(PostfixChecksTest, ChecksAfterALostAllowListOnlyRecord) {
  for (const char* const list : {"mysql:/x", "pcre:/names", "permit_dnswl_client wl.example"}) {
    const Imported imported =
        WithNetworks(format("smtpd_client_restrictions = {} reject_non_fqdn_hostname\n"
                            "smtpd_sender_restrictions = reject_non_fqdn_sender",
                            list),
                     "", {{"/names", "/^mx[0-9]/ OK\n"}});
    EXPECT_TRUE(Has(imported.policy(), "FQDN_HELO\n  record_only: true"));
    EXPECT_TRUE(Has(imported.policy(), "FQDN_SENDER\n}"));
    EXPECT_TRUE(Has(imported.Lost("smtpd_client_restrictions"), "only record"));
  }
}

TEST(PostfixChecksTest, VerifiedDomainsStayInThePolicyUntilTheyAreConverted) {
  const Imported imported = WithNetworks(
      "relay_domains = a.example b.example\nrelay_transport = lmtp:inet:store.example\n"
      "smtpd_recipient_restrictions = inline:{a.example=reject_unverified_recipient}");
  EXPECT_EQ(imported.result().hosted.to_convert.at("postfix"),
            std::vector<std::string>{"a.example"});
  EXPECT_EQ(imported.Relayed(), ".a.example .b.example a.example b.example");
  EXPECT_TRUE(Has(imported.policy(), "\"b.example\" next_hop: \"lmtp:[store.example]:24\" }"));
  EXPECT_TRUE(Has(imported.policy(), "include_subdomains: true"));
  EXPECT_EQ(imported.Lost("smtpd_recipient_restrictions"), "");
}

TEST(PostfixChecksTest, SmtpUtf8StaysOff) {
  EXPECT_TRUE(Imported("").settings().smtputf8);
  for (const char* const line : {"smtputf8_enable = no", "compatibility_level = 0",
                                 "smtpd_discard_ehlo_keywords = SMTPUTF8"}) {
    EXPECT_FALSE(Imported(line).settings().smtputf8) << line;
  }
}

TEST(PostfixRoutesTest, LmtpHasItsOwnTlsLevelAndNoLogin) {
  constexpr std::string_view kStore = "relay_transport = lmtp:[store.example]:2424\n";
  EXPECT_TRUE(Has(WithNetworks(format("{}smtp_tls_security_level = encrypt", kStore)).policy(),
                  ":2424\" tls: TLS_MAY"));
  EXPECT_TRUE(
      Has(WithNetworks(format("{}lmtp_sasl_auth_enable = yes", kStore)).Lost("relay_transport"),
          "held"));
  EXPECT_TRUE(
      Has(WithNetworks("relay_transport = lmtp:unix:private/x").Lost("relay_transport"), "TCP"));
}

TEST(PostfixRoutesTest, ALoginForEveryHostIsReportedBeyondTheRelayHost) {
  const Imported imported(
      "relayhost = [p.example]\nsmtp_sasl_auth_enable = yes\n"
      "smtp_sasl_password_maps = static:relay:secret\n"
      "transport_maps = inline:{x.example=smtp:[inner.example]}");
  EXPECT_TRUE(Has(imported.Lost("x.example"), "if inner.example offers none"));
  EXPECT_TRUE(imported.IsTaken("relayhost"));
}

TEST(PostfixMiltersTest, MiltersKeepTheirOrderOptionsAndSockets) {
  const Imported imported = WithNetworks(
      "smtpd_milters = inet:localhost:11332,\n"
      "  { unix:/clamav/ctl, default_action=quarantine, content_timeout=1m }\n"
      "non_smtpd_milters = $smtpd_milters\nmilter_default_action = accept",
      "smtp inet n - y - - smtpd\ncleanup unix n - y - 0 cleanup");
  EXPECT_TRUE(
      Has(imported.policy(), "name: \"milter1\" address: \"localhost:11332\" when_down: ACCEPT }"));
  EXPECT_TRUE(Has(imported.policy(),
                  "name: \"milter2\" address: \"unix:/var/spool/postfix/clamav/ctl\" "
                  "when_down: QUARANTINE content_timeout: \"60s\" }"));
  EXPECT_TRUE(imported.IsTaken("smtpd_milters"));
  EXPECT_TRUE(imported.IsTaken("milter_default_action"));
}

TEST(PostfixMiltersTest, AMilterOfTheSubmissionPortIsNotForUntrustedClients) {
  const Imported imported =
      WithNetworks("",
                   "smtp inet n - n - - smtpd\n"
                   "submission inet n - n - - smtpd -o smtpd_sasl_auth_enable=yes\n"
                   "  -o smtpd_client_restrictions=permit_sasl_authenticated,reject\n"
                   "  -o smtpd_milters=inet:127.0.0.1:8891");
  EXPECT_TRUE(Has(imported.policy(), "address: \"127.0.0.1:8891\" for: TRUSTED_CLIENTS }"));
  EXPECT_TRUE(Has(imported.Lost("smtpd_milters"), "trusted clients of service smtp"));
}

TEST(PostfixMiltersTest, AMilterWithAnUnusableAddressDefersMailInsteadOfBeingSkipped) {
  const Imported imported = WithNetworks("smtpd_milters = inet:rspamd.example:11332");
  EXPECT_TRUE(Has(imported.policy(), "address: \"unix:/nonexistent/milter1\" }"));
  EXPECT_TRUE(Has(imported.Lost("smtpd_milters"), "counts as down"));
}

TEST(PostfixAccessTest, ARelayForSomeSendersOnlyRefusesTheOthers) {
  const Imported imported = WithNetworks(
      "smtpd_client_restrictions = permit_mynetworks, reject\nsmtpd_relay_restrictions = permit\n"
      "smtpd_recipient_restrictions = check_sender_access inline:{a@x.example=OK}, reject");
  EXPECT_EQ(imported.Trusted(), "10.0.0.0/8");
  EXPECT_TRUE(Has(imported.policy(), "\"*\"\n  senders: \"!a@x.example\"\n  reject: true"));
  EXPECT_TRUE(imported.IsTaken("smtpd_recipient_restrictions"));
}

TEST(PostfixAccessTest, AClosedRelayHasNoRelayDomains) {
  const Imported imported = WithNetworks("smtpd_relay_restrictions = permit_mynetworks, reject");
  EXPECT_EQ(imported.Trusted(), "10.0.0.0/8");
  EXPECT_EQ(imported.Relayed(), "");
  EXPECT_FALSE(Has(imported.node_file(), "roles: MX"));
  EXPECT_TRUE(Has(imported.Lost("relay_domains"), "left out"));
}

TEST(PostfixAccessTest, TablesOfClientAddressesAreEvaluated) {
  const Files files = {{"/cidr", "10.1.0.0/16 OK\n10.0.0.0/9 REJECT\n"},
                       {"/hash", "10 REJECT\n10.2 DUNNO\n10.3.0.0/16 OK\n"}};
  const auto trusted = [&](std::string_view table) {
    return WithNetworks(format("smtpd_client_restrictions = {}", table), "", files).Trusted();
  };
  EXPECT_EQ(trusted("check_client_access cidr:/cidr"), "10.1.0.0/16 10.128.0.0/9");
  EXPECT_EQ(trusted("hash:/hash"), "10.2.0.0/16");
}

TEST(PostfixAccessTest, OnlyWhatMatchesAClientIsTrusted) {
  EXPECT_EQ(Imported("mynetworks = [::ffff:10.0.0.0]/104").Trusted(), kNobody);
  EXPECT_EQ(Imported("mynetworks = inline:{10.0.0.0/8=x, 192.0.2.1=x}").Trusted(), "192.0.2.1/32");
  EXPECT_EQ(Imported("mynetworks = 192.0.2.1 !bad.example 10.0.0.0/8").Trusted(), "192.0.2.1/32");
  EXPECT_EQ(Imported("inet_interfaces = 192.0.2.1").Trusted(), "192.0.2.1/32");
}

TEST(PostfixAccessTest, ANetworkMustBePermittedByEveryServerThatItReaches) {
  const Imported imported("mynetworks = 127.0.0.0/8 10.1.0.0/16",
                          "26 inet n - n - - smtpd\n"
                          "25 inet n - n - - smtpd -o mynetworks=127.0.0.0/8,10.2.0.0/16");
  EXPECT_EQ(imported.Trusted(), "127.0.0.0/8");
  EXPECT_TRUE(Has(imported.Lost("mynetworks"), "10.1.0.0/16"));
  EXPECT_TRUE(Has(imported.Lost("mynetworks"), "10.2.0.0/16"));
  EXPECT_FALSE(imported.IsTaken("25"));
  EXPECT_EQ(WithNetworks("",
                         "25 inet n - n - - smtpd\n"
                         "127.0.0.1:26 inet n - n - - smtpd -o mynetworks=127.0.0.1")
                .Trusted(),
            "10.0.0.0/8");
  EXPECT_EQ(WithNetworks("",
                         "25 inet n - n - 1 postscreen\n"
                         "smtpd pass - - n - - smtpd -o mynetworks=10.1.0.0/16")
                .Trusted(),
            "10.1.0.0/16");
}

TEST(PostfixAccessTest, APortThatRequiresAuthIgnoresTrustedNetworks) {
  const auto with = [](std::string_view option) {
    return WithNetworks("", format("25 inet n - n - - smtpd\n587 inet n - n - - smtpd\n"
                                   " -o smtpd_sasl_auth_enable=yes\n -o {}",
                                   option));
  };
  const Imported closed = with("smtpd_relay_restrictions=permit_sasl_authenticated,reject");
  EXPECT_EQ(closed.Trusted(), "10.0.0.0/8");
  EXPECT_TRUE(Has(closed.node_file(), ":587\" roles: SUBMISSION ignore_trusted_networks: true }"));
  EXPECT_TRUE(Has(closed.node_file(), ":25\" roles: MX }"));
  EXPECT_EQ(closed.Lost("smtpd_relay_restrictions"), "");
  // Postfix let mynetworks relay here after STARTTLS.
  const Imported encrypted = with("smtpd_tls_security_level=encrypt");
  EXPECT_TRUE(Has(encrypted.node_file(), "ignore_trusted_networks"));
  EXPECT_TRUE(Has(encrypted.Lost("smtpd_tls_security_level"),
                  "10.0.0.0/8: must now authenticate on port 587"));
  EXPECT_FALSE(Has(with("syslog_name=x").node_file(), "ignore_trusted_networks"));
}

TEST(PostfixDomainsTest, TheRecipientDelimiterIsImported) {
  EXPECT_EQ(Imported("recipient_delimiter = +-").settings().recipient_delimiter, "+-");
  EXPECT_TRUE(Imported("recipient_delimiter = +").IsTaken("recipient_delimiter"));
  EXPECT_TRUE(Has(Imported("recipient_delimiter = @").Lost("recipient_delimiter"), "punctuation"));
  EXPECT_NE(
      Imported("recipient_delimiter = -\nowner_request_special = no").Lost("owner_request_special"),
      "");
}

TEST(PostfixDomainsTest, ASenderWithAnExtensionIsLookedUpWithoutItToo) {
  const Imported imported(
      "recipient_delimiter = +\n"
      "sender_dependent_relayhost_maps = inline:{ a@x.example=[a.example] a+1@x.example=DUNNO }\n"
      "sender_dependent_default_transport_maps = inline:{ a+2@x.example=relay: }");
  EXPECT_EQ(imported.settings().routes.at("* a+1@x.example").host, "");
  EXPECT_EQ(imported.settings().routes.at("* a+2@x.example").host, "a.example");
}

TEST(PostfixAccessTest, NoOverrideIsDroppedSilently) {
  const Imported imported("",
                          "25 inet n - n - - smtpd -o message_size_limit=1000\n"
                          "cleanup unix n - n - 0 cleanup -o header_checks=regexp:/x");
  EXPECT_TRUE(Has(imported.Lost("message_size_limit"), "service 25"));
  EXPECT_NE(imported.Lost("header_checks"), "");
  EXPECT_FALSE(imported.IsTaken("25"));
}

TEST(PostfixDomainsTest, SubdomainsThatPostfixRefusedStayClosed) {
  EXPECT_EQ(Imported("relay_domains = !a.x.example x.example").Relayed(),
            ".a.x.example(1) .x.example a.x.example(1) x.example");
  EXPECT_EQ(WithNetworks("transport_maps = inline:{a.corp.example=error:}").Relayed(),
            ".corp.example a.corp.example(1) corp.example");
  EXPECT_EQ(Imported("relay_domains = .x.example").Relayed(), "");
  EXPECT_EQ(Imported("relay_domains = .x.example\nparent_domain_matches_subdomains =").Relayed(),
            ".x.example");
}

TEST(PostfixDomainsTest, BelowLevel2SubdomainsOfMydestinationAreRelayed) {
  EXPECT_EQ(Imported("compatibility_level = 1\nmydestination = x.example").Relayed(), ".x.example");
}

TEST(PostfixRoutesTest, SubdomainsOfARelayDomainHaveItsTransport) {
  EXPECT_TRUE(Has(WithNetworks("relay_transport = smtp:[exchange.example]").policy(),
                  "destination: \".corp.example\" next_hop: \"[exchange.example]\""));
}

TEST(PostfixRoutesTest, RetryHoldsMailAndKeepsTheRelayDomain) {
  const Imported imported = WithNetworks("transport_maps = inline:{corp.example=retry:moving}");
  EXPECT_EQ(imported.Relayed(), ".corp.example corp.example");
  EXPECT_TRUE(Has(imported.policy(), "\"corp.example\" next_hop: \"held.invalid\""));
  EXPECT_FALSE(Has(imported.policy(), "expiry"));
  EXPECT_FALSE(imported.IsTaken("transport_maps"));
  EXPECT_TRUE(Has(Imported("default_transport = retry:").Lost("default_transport"), "deferred"));
}

TEST(PostfixRoutesTest, RefusingAllOtherMailDoesNotShortenTheExpiryOfARoute) {
  const Imported imported("default_transport = error:\ntransport_maps = inline:{x.example=smtp:}");
  EXPECT_FALSE(Has(imported.policy(), "expiry"));
}

TEST(PostfixRoutesTest, MailOfBlockedSendersDoesNotLeave) {
  for (const std::string_view transport : {"error:gone", "discard:", "retry:"}) {
    const Imported imported(
        format("sender_dependent_default_transport_maps = inline:{{@old.example={}}}", transport));
    EXPECT_TRUE(Has(imported.policy(), "sender: \"@old.example\" next_hop: \"held.invalid\""));
    EXPECT_TRUE(Has(imported.Lost("@old.example"), "held"));
    EXPECT_FALSE(imported.IsTaken("sender_dependent_default_transport_maps"));
  }
}

TEST(PostfixRoutesTest, ATransportHasItsOwnLoginAndTlsPolicies) {
  const Imported imported(
      "sender_dependent_default_transport_maps = inline:{@corp.example=provider:[p.example]:465}\n"
      "transport_maps = inline:{x.example=provider:}",
      "provider unix - - n - - smtp -o smtp_tls_wrappermode=yes -o smtp_sasl_auth_enable=yes\n"
      " -o smtp_sasl_password_maps=hash:/passwords\n"
      " -o smtp_tls_policy_maps=inline:{x.example=encrypt}",
      {{"/passwords", "[p.example]:465 anna:secret\n"}});
  EXPECT_TRUE(Has(imported.policy(), "login { user: \"anna\" password_secret: \"p.example\" }"));
  EXPECT_TRUE(Has(imported.policy(), "\"x.example\" next_hop: \"mx\" tls: TLS_ENCRYPT"));
}

TEST(PostfixRoutesTest, AUserNameThatIsThePasswordStaysOutOfThePolicy) {
  const Imported imported(
      "relayhost = [p.example]\nsmtp_sasl_auth_enable = yes\n"
      "smtp_sasl_password_maps = static:TOKEN:TOKEN");
  EXPECT_TRUE(Has(imported.policy(), R"(user_secret: "p.example" password_secret: "p.example")"));
  EXPECT_FALSE(Has(imported.policy(), "TOKEN"));
}

TEST(PostfixRoutesTest, WhatALoginChangesIsReported) {
  const Imported imported(
      "relayhost = corp.example\nsmtp_tls_security_level = may\nsmtp_sasl_auth_enable = yes\n"
      "smtp_sasl_password_maps = inline:{corp.example=anna:secret}");
  EXPECT_TRUE(Has(imported.Lost("smtp_tls_security_level"), "corp.example now needs TLS"));
  EXPECT_TRUE(Has(imported.Lost("relayhost"), "MX records of corp.example"));
}

TEST(PostfixRoutesTest, ALoginThatAnMxHostMayHaveIsReported) {
  const auto is_reported = [](std::string_view hop, std::string_view key) {
    const Imported imported(
        "relayhost = [mx.p.example]\ntransport_maps = hash:/transport\n"
        "smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = hash:/passwords",
        "",
        {{"/transport", format("corp.example smtp:{}\n", hop)},
         {"/passwords", format("{} anna:secret\n", key)}});
    return Has(imported.Lost("smtp_sasl_password_maps"), "MX host of the next hop p.example");
  };
  EXPECT_TRUE(is_reported("p.example", "mx.p.example"));
  EXPECT_FALSE(is_reported("[p.example]", "mx.p.example"));
  EXPECT_FALSE(is_reported("p.example", "[mx.p.example]"));
}

TEST(PostfixRoutesTest, ALoginThatARecipientsMxHostMayHaveIsReported) {
  const auto is_reported = [](std::string_view relayhost, std::string_view key) {
    const Imported imported(
        format("relayhost = {}\ntransport_maps = hash:/transport\n"
               "smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = hash:/passwords",
               relayhost),
        "",
        {{"/transport", "corp.example smtp:[mx.p.example]\n"},
         {"/passwords", format("{} anna:secret\n", key)}});
    return Has(imported.Lost("smtp_sasl_password_maps"), "mail without a next hop");
  };
  EXPECT_TRUE(is_reported("", "mx.p.example"));
  EXPECT_FALSE(is_reported("", "[mx.p.example]"));
  EXPECT_FALSE(is_reported("[relay.example]", "mx.p.example"));
}

TEST(PostfixRoutesTest, ATlsCheckThatNoRouteMakesHoldsTheMail) {
  const auto with = [](std::string_view level) {
    return Imported("smtp_tls_policy_maps = hash:/tls", "",
                    {{"/tls", format("bank.example {}\n", level)}});
  };
  for (const std::string_view level :
       {"secure", "secure match=mx.bank.example", "verify match=nexthop", "verify tafile=/ca",
        "dane-only", "fingerprint match=00:11", "encrypt protocols=>=TLSv1.3", "secur"}) {
    const Imported imported = with(level);
    EXPECT_TRUE(Has(imported.policy(), "\"bank.example\" next_hop: \"held.invalid\"")) << level;
    EXPECT_TRUE(Has(imported.Lost("bank.example"), "held")) << level;
    EXPECT_FALSE(imported.IsTaken("smtp_tls_policy_maps")) << level;
  }
  for (const std::string_view level : {"verify", "secure match=nexthop:hostname"}) {
    EXPECT_TRUE(Has(with(level).policy(), "next_hop: \"mx\" tls: TLS_VERIFY")) << level;
  }
  const Imported host("relayhost = [p.example]\nsmtp_tls_security_level = secure");
  EXPECT_TRUE(host.IsTaken("smtp_tls_security_level"));
  EXPECT_TRUE(Has(host.policy(), "tls: TLS_VERIFY"));
}

TEST(PostfixRoutesTest, DaneIsNotTurnedOffByTheGeneralLevel) {
  const Imported imported(
      "smtp_tls_security_level = none\nsmtp_dns_support_level = dnssec\n"
      "smtp_tls_policy_maps = inline:{x.example=dane}");
  EXPECT_TRUE(Has(imported.policy(), "\"x.example\" next_hop: \"mx\" }"));
  EXPECT_FALSE(Has(imported.policy(), "outbound"));
}

bool Holds(const Imported& imported, std::string_view destination) {
  return Has(imported.policy(), format("\"{}\" next_hop: \"held.invalid\"", destination));
}

TEST(PostfixRulesTest, AliasChainsAreFlattenedAndMayKeepTheirOwnAddress) {
  const Imported imported(
      "virtual_alias_maps = hash:/t", "",
      {{"/t", "a@x.example b@x.example\nb@x.example b@x.example c@y.example\n"}});
  EXPECT_TRUE(Has(imported.policy(),
                  "recipients: \"a@x.example\"\n  recipients: \"b@x.example\"\n"
                  "  redirect_to: \"b@x.example\"\n  redirect_to: \"c@y.example\"\n}"));
  EXPECT_TRUE(imported.IsTaken("virtual_alias_maps"));
}

TEST(PostfixRulesTest, AnExpressionMayKeepTheLocalPart) {
  const Imported imported("sender_canonical_maps = pcre:/t", "",
                          {{"/t", "/^(.*)@x\\.example$/ ${1}@y.example\n"}});
  EXPECT_TRUE(Has(imported.policy(), "senders: \"x.example\"\n  rewrite_sender: \"@y.example\""));
}

TEST(PostfixRulesTest, MapsThatAlsoAffectedIncomingMailAreReported) {
  for (const auto& [name, value] : {std::pair("always_bcc", "a@x.example"),
                                    {"sender_canonical_maps", "inline:{b=a@x.example}"},
                                    {"header_checks", "static:{BCC a@x.example}"}}) {
    const std::string line = format("{} = {}", name, value);
    EXPECT_TRUE(Has(WithNetworks(line).Lost(name), "incoming mail")) << line;
    EXPECT_TRUE(Imported(line).IsTaken(name)) << line;
  }
}

TEST(PostfixRulesTest, WhatKeptMailFromItsRecipientsAndHasNoRuleHoldsIt) {
  struct Row {
    const char* line;
    const char* table;
    std::string_view held;
  };
  for (const Row& row : std::initializer_list<Row>{
           {"virtual_alias_maps = mysql:/t", "", "*"},
           {"virtual_alias_maps = pcre:/t", "!/@x\\.example$/ qa@x.example", "*"},
           {"virtual_alias_maps = pcre:/t", "/^(a|b)@x\\.example$/ qa@y.example", "x.example"},
           {"virtual_alias_maps = pcre:/t", "/^a|b@x\\.example$/ qa@y.example", "*"},
           {"virtual_alias_maps = hash:/t", "a@x.example not@an@address", "a@x.example"},
           {"virtual_alias_maps = static:null@localhost\nmydestination = localhost\nalias_maps = "
            "hash:/t",
            "null: /dev/null", "*"},
           {"relocated_maps = hash:/t", "a@x.example b@y.example", "a@x.example"},
           {"header_checks = pcre:/t", "/^Subject: a b/ HOLD", "*"},
           {"header_checks = pcre:/t", "/^To:.*@x/ DUNNO\n/^To:/ REDIRECT qa@x.example", "*"},
           {"smtpd_recipient_restrictions = hash:/t", "x.example HOLD", "x.example"},
           {"smtpd_recipient_restrictions = ldap:/t", "", "*"},
           {"transport_maps = pcre:/t", "!/@x\\.example$/ discard:", "*"},
           {"transport_maps = hash:/t", "a@x.example error:gone", "a@x.example"},
           {"default_transport = local", "", "*"},
           {"defer_transports = smtp", "", "*"}}) {
    const Imported imported(row.line, "", {{"/t", row.table}});
    EXPECT_TRUE(Holds(imported, row.held)) << row.line << imported.policy();
    EXPECT_EQ(Holds(imported, "*"), row.held == "*") << row.line;
  }
  EXPECT_FALSE(
      Holds(Imported("header_checks = pcre:/t", "", {{"/t", "/^Subject: ad/ REJECT"}}), "*"));
  EXPECT_FALSE(Holds(Imported("smtpd_recipient_restrictions = permit_mynetworks ldap:/t"), "*"));
}

TEST(PostfixRulesTest, HoldingAllMailIncludesNarrowerRoutes) {
  const Imported imported(
      "canonical_maps = ldap:/t\ntransport_maps = inline:{x.example=smtp:[hop.example]}");
  EXPECT_TRUE(Holds(imported, "x.example"));
  EXPECT_TRUE(Has(imported.policy(), "# To send it: next_hop: \"[hop.example]\""));
}

TEST(PostfixRulesTest, AliasesBeyondTheLimitOfRulesAreHeld) {
  std::string table;
  for (int i = 1000; i < 3000; ++i) table += format("{0}@x.example {0}@y.example\n", i);
  const Imported imported("virtual_alias_maps = hash:/t", "", {{"/t", table}});
  EXPECT_FALSE(Holds(imported, "1999@x.example"));
  EXPECT_TRUE(Holds(imported, "2000@x.example"));
  EXPECT_TRUE(Holds(imported, "x.example"));
  EXPECT_FALSE(Holds(imported, "*"));
}

TEST(PostfixRulesTest, ADomainInOneTableDoesNotHideALocalPartInAnother) {
  const Imported imported("smtpd_sender_restrictions = inline:{all@=REJECT} inline:{x.example=OK}");
  EXPECT_TRUE(Has(imported.policy(), "restrictions\"\n  senders: \"all@\"\n  reject: true"));
}

TEST(PostfixRulesTest, AnOkForARecipientTrustsOnlyMynetworks) {
  const Imported imported(
      "mynetworks = 10.0.0.0/8\nsmtpd_relay_restrictions = inline:{a@x.example=OK} reject\n"
      "smtpd_client_restrictions = inline:{192.0.2.1=OK}");
  EXPECT_EQ(imported.Trusted(), "10.0.0.0/8");
  EXPECT_TRUE(
      Has(imported.policy(), "recipients: \"*\"\n  recipients: \"!a@x.example\"\n  reject: true"));
}

TEST(PostfixRulesTest, HeaderChecksOfTheSubmissionPortAreForUsers) {
  const Imported imported(
      "",
      "587 inet n - n - - smtpd -o smtpd_sasl_auth_enable=yes -o cleanup_service_name=own\n"
      " -o smtpd_client_restrictions=permit_sasl_authenticated,reject\n"
      "own unix n - n - 0 cleanup -o header_checks=pcre:/t",
      {{"/t", "/^\\s*Received:.*/ IGNORE\n/^Date:/ IGNORE\n/^X-A: b/ IGNORE\n"}});
  EXPECT_TRUE(
      Has(imported.policy(), "users: \"*\"\n  remove_headers: \"Received\"\n  hide_client: true"));
  EXPECT_TRUE(Has(imported.Lost("header_checks"), "Date"));
  EXPECT_TRUE(Has(imported.Lost("header_checks"), "/t:3"));
}

TEST(PostfixRoutesTest, AFallbackHasItsOwnLogin) {
  const Imported imported(
      "relayhost = [a.example], [b.example]:587, [c.example]\nsmtp_sasl_auth_enable = yes\n"
      "smtp_sasl_password_maps = inline:{b.example=anna:secret}");
  EXPECT_TRUE(Has(imported.policy(), "fallback { next_hop: \"[b.example]\" port: 587\n  login {"));
  EXPECT_TRUE(Has(imported.Lost("relayhost"), "further hosts"));
  EXPECT_TRUE(Has(Imported("relayhost = [a.example], [b..example]").policy(), "[a.example]"));
}

TEST(PostfixRoutesTest, TwoHostsCanBeAPrimary) {
  const Imported imported = WithNetworks(
      "relay_transport = smtp:[a.example],[b.example]:26\n"
      "smtpd_recipient_restrictions = reject_unverified_recipient");
  EXPECT_EQ(imported.result().hosted.to_convert.at("postfix"),
            std::vector<std::string>{"corp.example"});
}

TEST(PostfixNodeTest, OldDevicesNeedAnExplicitSetting) {
  const auto with = [](std::string_view line) {
    return WithNetworks(format("smtpd_sasl_auth_enable = yes\nsmtpd_tls_cert_file = /c\n{}", line))
        .node_file();
  };
  EXPECT_TRUE(
      Has(with("smtpd_tls_auth_only = no"), "SUBMISSION plaintext_auth_from: \"10.0.0.0/8\" }"));
  EXPECT_TRUE(Has(with("smtpd_tls_protocols = !SSLv2, !SSLv3"), "allow_legacy_tls"));
  for (const char* const line : {"", "smtpd_tls_protocols = >=TLSv1.1",
                                 "smtpd_tls_protocols = TLSv1.2", "smtpd_tls_protocols = !TLSv1",
                                 "smtpd_tls_auth_only = no\nsmtpd_tls_security_level = encrypt"}) {
    EXPECT_FALSE(Has(with(line), "plaintext_auth_from")) << line;
    EXPECT_FALSE(Has(with(line), "allow_legacy_tls")) << line;
  }
}

TEST(PostfixNodeTest, AHostNameInInetInterfacesStandsForItsOwnAddresses) {
  constexpr std::string_view kMain =
      "myhostname = mx.example\ninet_interfaces = $myhostname, localhost";
  const Imported known(kMain, "", {{"/etc/hosts", "192.0.2.7 mx.example mx # B\xFCro\n"}});
  EXPECT_TRUE(Has(known.node_file(), "\"192.0.2.7:25\""));
  EXPECT_TRUE(Has(known.node_file(), "\"127.0.0.1:25\""));
  const Imported unknown(kMain);
  EXPECT_FALSE(Has(unknown.node_file(), "0.0.0.0"));
  EXPECT_TRUE(Has(unknown.Lost("inet_interfaces"), "mx.example"));
}

TEST(PostfixNodeTest, AShortMachineNameGetsMydomain) {
  EXPECT_TRUE(Has(Imported("mydomain = shop.example").node_file(), "\"vm.shop.example\""));
  EXPECT_TRUE(Has(Imported("").Lost("myhostname"), "vm.localdomain"));
}

TEST(PostfixNodeTest, AKeyStaysWithItsOwnChain) {
  const std::string key = "-----BEGIN PRIVATE KEY-----\n";
  const std::string chain = "-----BEGIN CERTIFICATE-----\n";
  constexpr std::string_view kMain = "smtpd_tls_chain_files = /a.pem, /b.pem";
  const Imported two(kMain, "", {{"/a.pem", key + chain}, {"/b.pem", key + chain}});
  EXPECT_TRUE(Has(two.node_file(), "certificate_file: \"/a.pem\"\n  key_file: \"/a.pem\""));
  EXPECT_NE(two.Lost("smtpd_tls_chain_files"), "");
  const Imported one(kMain, "", {{"/a.pem", key}, {"/b.pem", chain}});
  EXPECT_TRUE(Has(one.node_file(), "certificate_file: \"/b.pem\"\n  key_file: \"/a.pem\""));
  EXPECT_TRUE(one.IsTaken("smtpd_tls_chain_files"));
}

TEST(PostfixNodeTest, EachFamilyHasItsSourceAddress) {
  const Imported both("inet_interfaces = 192.0.2.7, [2001:db8::7]");
  EXPECT_TRUE(Has(both.node_file(), "source_addresses: \"192.0.2.7\""));
  EXPECT_TRUE(Has(both.node_file(), "source_addresses: \"2001:db8::7\""));
  EXPECT_TRUE(Has(Imported("smtp_bind_address = 192.0.2.7").node_file(), "IP_BOTH"));
}

TEST(PostfixNodeTest, AConnectionLimitThatNowHitsTrustedClientsIsReported) {
  constexpr std::string_view kName = "smtpd_client_connection_count_limit";
  EXPECT_TRUE(Has(Imported(format("{} = 5", kName)).Lost(kName), "trusted clients"));
  EXPECT_TRUE(
      Imported(format("{} = 5\nsmtpd_client_event_limit_exceptions =", kName)).IsTaken(kName));
}

}  // namespace
}  // namespace holdfast::cli
