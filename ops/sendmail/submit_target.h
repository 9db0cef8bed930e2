// ops/sendmail/submit_target.h
// Determines where local mail is submitted: to the nodes in /etc/holdfast/sendmail.conf, or else to
// the node that this machine's node file describes.
// Threads: functions of their arguments. Pure.
// Errors:  an invalid file yields no nodes; `mistake` has the line and column.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::sendmail {

struct NodeAddress {
  std::string host;  // A name, or an IP address without brackets.
  uint16_t port = 25;

  bool operator==(const NodeAddress&) const = default;
};

struct SubmitTarget {
  std::vector<NodeAddress> nodes;  // In the order in which they are tried.
  std::string mistake;             // Why `nodes` is empty.
  std::string hostname;            // The local node's host name, if there is a local node.
  bool is_here = true;             // The local node, reached without TLS.
  std::string user;                // Empty: no SMTP AUTH.
  std::string password;
};

// The first node, for the log: "relay.example.com:25".
std::string NameOf(const SubmitTarget& target);

// Takes the texts of the two files; empty for a missing file.
SubmitTarget ReadSubmitTarget(std::string_view settings, std::string_view node_file);

}  // namespace holdfast::sendmail
