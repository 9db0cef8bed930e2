// node/backup_mx/directory/directory_content.h
// DirectoryContent turns the entries of a directory into recipients, aliases and users. Many people
// edit a directory, so a value that cannot be used is skipped with a note, and stops nothing else.
//
// Threads: thread-compatible. Pure.
// Errors:  kFailedPrecondition: one of the limits below is exceeded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/config/directory_settings.h"
#include "node/lists/list_text.h"
#include "node/security/ldap/ldap_entry.h"
#include "proto/hosted.pb.h"

namespace holdfast::node {

// The addresses and targets of all searches together.
inline constexpr size_t kDirectoryAddressesMax = 1'000'000;
inline constexpr size_t kDirectoryUsersMax = 10'000;
inline constexpr size_t kDirectorySendersMax = 1000;  // Of one user; further ones are skipped.

enum class DirectoryPart { kRecipients, kAliases, kUsers };

// Counts what was skipped for each reason, and keeps the first examples.
class DirectoryNotes {
 public:
  void Add(std::string_view reason, std::string_view example);
  std::vector<std::string> Sentences() const;

 private:
  std::map<std::string, std::pair<uint64_t, std::vector<std::string>>, std::less<>> reasons_;
};

struct DirectoryUser {
  std::string dn;
  std::string id;                    // As record::User::directory_id; may be empty.
  std::vector<std::string> senders;  // Sorted; at least one.
};

class DirectoryContent {
 public:
  // What the search has to ask for.
  static std::vector<std::string> AttributesOf(DirectoryPart part, const DirectorySearch& search);
  absl::Status Add(DirectoryPart part, const DirectorySearch& search, const LdapEntry& entry);
  // Notes each target in `domain` that is neither among its recipients nor an alias. Call it
  // before TakeList(). `delimiters` begin an address extension.
  void NoteUnknownTargets(const std::string& domain, std::string_view delimiters);
  // Moves a domain's aliases or recipients out, for a ListLoad.
  admin::RecipientList TakeList(bool of_aliases, const std::string& domain);

  // By domain. Local parts are unquoted and in lower case; "" stands for the whole domain.
  std::map<std::string, std::vector<std::string>> recipients;  // Unsorted, with duplicates.
  std::map<std::string, std::map<std::string, std::set<std::string>>> aliases;
  std::map<std::string, DirectoryUser> users;  // By UserName().
  std::map<DirectoryPart, uint64_t> entries;
  DirectoryNotes notes;

 private:
  std::vector<lists::ListAddress> AddressesOf(const DirectorySearch& search, const LdapEntry& entry,
                                              std::string_view except = {});
  void AddAlias(const DirectorySearch& search, const LdapEntry& entry);
  void AddUser(const DirectorySearch& search, const LdapEntry& entry);

  std::set<std::string> ambiguous_names_;
  size_t addresses_ = 0;
};

}  // namespace holdfast::node
