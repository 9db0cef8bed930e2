#include "node/replication/env/local_accounts.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/config/mail_rules.h"
#include "node/replication/control/policy.h"

namespace holdfast::node {
namespace {

TEST(LocalAccountsTest, OnlyRootIsLocalWhereAHostNameMayHaveMailboxes) {
  PolicySettings settings = ReadPolicy(R"(postmaster_address: "ops@corp.example"
      mail_name: "mail.corp.example" relay_domains { domain: "lists.corp.example" })")
                                .settings;
  LocalAccounts accounts;
  for (const char* host :
       {"Relay2.corp.example", "shop.co.uk", "lists.corp.example", "mail.corp.example"})
    accounts.AddHost(host);
  EXPECT_FALSE(accounts.Contains(PolicySnapshot(1, settings), MailboxPath("root@localhost")));
  settings.root_to_postmaster = true;
  settings.recipient_delimiter = "+";
  const PolicySnapshot policy(1, settings);
  for (const char* local :
       {"www-data@relay2.corp.example", "Root+raid@shop.co.uk", "anna@Localhost",
        "postmaster@localhost.localdomain", "root@lists.corp.example"})
    EXPECT_EQ(accounts.Resolve(policy, MailboxPath(local)).mailbox(), "ops@corp.example") << local;
  for (const char* other :
       {"anna@shop.co.uk", "all@lists.corp.example", "root@corp.example", "root@mail.corp.example"})
    EXPECT_FALSE(accounts.Contains(policy, MailboxPath(other))) << other;
}

}  // namespace
}  // namespace holdfast::node
