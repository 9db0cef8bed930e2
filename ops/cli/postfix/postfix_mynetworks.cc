#include "ops/cli/postfix/postfix_mynetworks.h"

#include <string>

#include "base/text.h"
#include "ops/cli/postfix/postfix_networks.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {
namespace {

// What mynetworks_style gives, as far as it is known without the machine.
std::vector<PostfixEntry> DefaultMynetworks(const PostfixContext& context) {
  const PostfixEntry at = context.settings.At("mynetworks_style");
  const bool is_host = context.settings.Lists("mynetworks_style", "host");
  bool is_complete = is_host;
  std::vector<PostfixEntry> networks;
  for (std::string address : PostfixInterfaces(context)) {
    if (IsWildcardText(address)) {
      is_complete = false;
      address = IsIpv4Text(address) ? "127.0.0.1" : "::1";
    }
    if (!is_host && address == "127.0.0.1") address = "127.0.0.0/8";
    networks.push_back({address, "", at.file, at.line});
  }
  context.Take("mynetworks_style");
  if (!is_complete) {
    context.notes.NotPossible(
        at,
        "mynetworks depends on the machine's interfaces, and only their known addresses are "
        "trusted: add what `postconf mynetworks` prints there to trusted_networks");
  }
  return networks;
}

// The entries that match client addresses, up to an exception that is not understood.
std::vector<PostfixEntry> GivenMynetworks(const PostfixContext& context) {
  const PostfixEntry at = context.settings.At("mynetworks");
  std::vector<PostfixEntry> networks;
  for (const PostfixEntry& entry : context.Patterns("mynetworks").entries) {
    const bool is_exception = entry.name.starts_with('!');
    if (entry.is_literal && !node::ParseIpAddress(entry.name)) {
      context.notes.NotPossible(
          at, format("`{}` is not trusted: an indexed table matches single addresses only",
                     entry.name));
    } else if (ReadPostfixNetwork(entry.name.substr(is_exception ? 1 : 0))) {
      networks.push_back(entry);
    } else if (is_exception) {
      context.notes.NotPossible(
          at, format("the exception `{}` is not a network, so nothing after it is trusted",
                     entry.name));
      break;
    } else {
      context.notes.NotPossible(
          at,
          format("`{}` is not a network such as 192.0.2.0/24, so it is not trusted", entry.name));
    }
  }
  return networks;
}

}  // namespace

std::vector<PostfixEntry> ReadPostfixMynetworks(const PostfixContext& context) {
  return context.settings.IsGiven("mynetworks") ? GivenMynetworks(context)
                                                : DefaultMynetworks(context);
}

}  // namespace holdfast::cli
