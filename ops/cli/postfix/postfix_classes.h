// ops/cli/postfix/postfix_classes.h
// Postfix's address classes: which list of main.cf contains a recipient's domain. The class
// determines whether untrusted clients may send there, the valid recipients, and the default
// transport.
// Threads: thread-compatible. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_context.h"

namespace holdfast::cli {

// The names of a class's settings.
struct PostfixClass {
  std::string_view domains;
  std::string_view recipients;
  std::string_view transport;    // Empty for virtual aliases, which have none.
  std::string_view reject_code;  // For an unknown recipient.
};

// "relay.example.com", "localhost.example.com", "debian".
bool IsPostfixMachine(std::string_view domain, std::string_view hostname);

class PostfixClasses {
 public:
  explicit PostfixClasses(const PostfixContext& context);

  struct Match {
    const PostfixClass* of = nullptr;  // Null: the default class.
    PostfixEntry from;
  };
  // `pattern`: an address, "example.com", or ".example.com" for its subdomains that no list names.
  Match Find(std::string_view pattern) const;
  // The patterns whose class can differ from that of the next wider one, in the order of the lists.
  const std::vector<std::string>& patterns() const { return patterns_; }

 private:
  struct Listed {
    size_t position;
    bool is_exception;
    PostfixEntry from;
  };
  struct List {
    const PostfixClass* of;
    bool has_subdomains;
    std::map<std::string, Listed, std::less<>> names;
  };

  void Read(const PostfixContext& context, const PostfixClass& one);

  bool parents_match_;
  std::vector<List> lists_;
  std::vector<std::string> patterns_;
};

}  // namespace holdfast::cli
