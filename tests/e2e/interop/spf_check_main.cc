// Checks SPF for spf_verify.py. Each line of the input has words between tabs:
//   =                               an empty zone from here on
//   + NAME TYPE VALUE               a record
//   ? ADDRESS DOMAIN SENDER HELO    a question, answered by a line: the result, and why
#include <iostream>
#include <sstream>
#include <string>
#include <vector>

#include "smtp/dns/spf_check.h"
#include "tests/testing/dns_zone.h"

int main() {
  using holdfast::smtp::DnsNotes;
  holdfast::testing::DnsZone zone;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream text(line);
    std::vector<std::string> words;
    for (std::string word; std::getline(text, word, '\t');) words.push_back(word);
    if (words[0] == "=") zone = holdfast::testing::DnsZone();
    if (words[0] == "+") zone.Add(words[1], words[2], words[3]);
    if (words[0] != "?") continue;
    const holdfast::smtp::SpfQuery query{*holdfast::smtp::IpAddress::Parse(words[1]), words[2],
                                         words[3], words[4]};
    const auto verdict =
        zone.Ask([&](DnsNotes& dns) { return holdfast::smtp::CheckSpf(query, dns); });
    std::cout << holdfast::smtp::ToString(verdict.result) << "\t" << verdict.why << "\n";
  }
  return 0;
}
