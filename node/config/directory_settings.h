// node/config/directory_settings.h
// The policy's `directories`, checked and with all defaults filled in.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace holdfast::node {

struct DirectoryServer {
  std::string url;   // With the port: "ldaps://dc1.example.com:636".
  std::string host;  // Without brackets.
  uint16_t port = 0;
  bool implicit_tls = false;
};

// A block `recipients`, `aliases` or `users`.
struct DirectorySearch {
  std::string base;
  std::string filter;
  // The names of attributes are in lower case. Empty: lists::AddressAttributes().
  std::vector<std::string> attributes;
  std::string other_attribute;                 // An alias's targets, or a user's name.
  std::set<std::string, std::less<>> domains;  // Lower case A-labels; empty for users.
};

struct DirectorySettings {
  std::string name;
  std::vector<DirectoryServer> servers;
  std::string bind_dn;  // Empty: anonymous.
  std::string password_secret;
  std::string authority_file;  // Empty: the system's certificate authorities.
  absl::Duration interval = absl::Minutes(5);
  std::optional<DirectorySearch> recipients;
  std::optional<DirectorySearch> aliases;
  std::optional<DirectorySearch> users;
  // Where logins begin in `servers`, so that only one of them waits for a server that is down.
  std::shared_ptr<std::atomic<size_t>> login_server = std::make_shared<std::atomic<size_t>>(0);

  // Those of `recipients` and of `aliases`.
  std::set<std::string, std::less<>> Domains() const {
    std::set<std::string, std::less<>> all;
    if (recipients) all = recipients->domains;
    if (aliases) all.insert(aliases->domains.begin(), aliases->domains.end());
    return all;
  }
};

}  // namespace holdfast::node
