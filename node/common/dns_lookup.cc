#include "node/common/dns_lookup.h"

#include <utility>

namespace holdfast::node {

boost::asio::awaitable<AnyDnsAnswer> LookUpQuestion(smtp::Resolver& resolver,
                                                    smtp::DnsQuestion question) {
  AnyDnsAnswer found;
  switch (question.type) {
    case smtp::DnsType::kA:
      found.addresses = co_await resolver.LookupA(question.name);
      break;
    case smtp::DnsType::kAaaa:
      found.addresses = co_await resolver.LookupAaaa(question.name);
      break;
    case smtp::DnsType::kMx:
      found.mx = co_await resolver.LookupMx(question.name);
      break;
    case smtp::DnsType::kTxt:
      found.texts = co_await resolver.LookupTxt(question.name);
      break;
    case smtp::DnsType::kTlsa:
      found.tlsa = co_await resolver.LookupTlsa(question.name);
      break;
    case smtp::DnsType::kPtr: {
      const smtp::IpAddress address =
          smtp::IpAddress::Parse(question.name).value_or(smtp::IpAddress());
      found.texts = co_await resolver.LookupPtr(address);
      break;
    }
  }
  co_return found;
}

void NoteAnswer(const smtp::DnsQuestion& question, AnyDnsAnswer found, smtp::DnsNotes* notes) {
  switch (question.type) {
    case smtp::DnsType::kA:
    case smtp::DnsType::kAaaa:
      return notes->Put(question, std::move(found.addresses));
    case smtp::DnsType::kMx:
      return notes->Put(question, std::move(found.mx));
    case smtp::DnsType::kTxt:
    case smtp::DnsType::kPtr:
      return notes->Put(question, std::move(found.texts));
    case smtp::DnsType::kTlsa:
      return notes->Put(question, std::move(found.tlsa));
  }
}

}  // namespace holdfast::node
