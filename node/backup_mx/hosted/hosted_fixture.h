// node/backup_mx/hosted/hosted_fixture.h
// A test fixture with a.example and b.example hosted, over tables in memory.
// Threads: one.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/backup_mx/hosted/domain_editor.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/hosted/list_editor.h"
#include "node/config/config_reader.h"
#include "node/replication/tables/fake_tables.h"

namespace holdfast::node {

class HostedFixture : public testing::Test {
 protected:
  using Aliases = std::vector<std::pair<std::string, std::vector<std::string>>>;

  HostedFixture() {
    const auto read = ReadPolicy(R"(recipient_delimiter: "+"
                                    relay_domains { domain: "relayed.example" })");
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, read.settings));
    watch_ = CacheHostedDomains(fake_.store, policy_);
    EXPECT_TRUE(Host("a.example").ok() && Host("b.example").ok());
    fake_.audit.clear();
  }

  static admin::HostedDomain Domain(const std::string& name, const std::string& profile = "") {
    admin::HostedDomain domain;
    domain.set_domain(name);
    domain.set_primary("[192.0.2.1]");
    domain.set_profile(profile);
    return domain;
  }

  absl::Status Host(const admin::HostedDomain& domain, bool replace) {
    admin::HostedAddRequest request;
    *request.mutable_domain() = domain;
    request.set_replace(replace);
    admin::HostedChangeResponse response;
    return editor_.Add(call_, request, &response);
  }
  absl::Status Host(const std::string& name, const std::string& profile = "") {
    return Host(Domain(name, profile), /*replace=*/true);
  }

  static admin::RecipientList List(const std::string& domain,
                                   const std::vector<std::string>& local_parts) {
    admin::RecipientList list;
    list.set_domain(domain);
    for (const std::string& local_part : local_parts) list.add_local_parts(local_part);
    return list;
  }

  static admin::RecipientList AliasList(const std::string& domain, const Aliases& aliases) {
    admin::RecipientList list = List(domain, {});
    for (const auto& [local_part, targets] : aliases) {
      admin::RecipientAlias& alias = *list.add_aliases();
      alias.set_local_part(local_part);
      for (const std::string& target : targets) alias.add_targets(target);
    }
    return list;
  }

  // With `options_`. The lists are aliases if the first one has any.
  admin::RecipientsChangeResponse Load(const std::vector<admin::RecipientList>& lists) {
    options_.set_aliases(lists.front().aliases_size() > 0);
    admin::RecipientsChangeResponse response;
    ListLoad load(fake_.store, policy_.Current(), call_, options_, &response);
    for (const admin::RecipientList& list : lists) EXPECT_EQ(load.Add(list), absl::OkStatus());
    EXPECT_EQ(load.Finish(call_.deadline), absl::OkStatus());
    return response;
  }

  bool Listed(const std::string& local_part, const std::string& domain = "a.example") {
    return IsListedRecipient(fake_.store.reader(), domain, local_part, "+").value();
  }

  FakeTables fake_;
  PolicyHolder policy_;
  TableWatch watch_;
  DomainEditor editor_{fake_.store, policy_};
  const HostedCall call_{"local:test", "", fake_.clock.Now() + absl::Minutes(1)};
  admin::RecipientsLoadRequest options_;
};

}  // namespace holdfast::node
