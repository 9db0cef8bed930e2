// node/common/dns_lookup.h
// Resolves one open question of a DnsNotes, whatever its type.
// Threads: LookUpQuestion() is awaited on the resolver's io context.
#pragma once

#include "smtp/dns/dns_notes.h"
#include "smtp/dns/resolver.h"

namespace holdfast::node {

// Only the member for the question's type is set. By default, the lookup failed.
struct AnyDnsAnswer {
  smtp::AddressAnswer addresses;
  smtp::MxAnswer mx;
  smtp::TextAnswer texts;
  smtp::TlsaAnswer tlsa;
};

boost::asio::awaitable<AnyDnsAnswer> LookUpQuestion(smtp::Resolver& resolver,
                                                    smtp::DnsQuestion question);

// Does nothing if `notes` already has an answer to the question.
void NoteAnswer(const smtp::DnsQuestion& question, AnyDnsAnswer found, smtp::DnsNotes* notes);

}  // namespace holdfast::node
