#include "node/inbound/checks/client_names.h"

namespace holdfast::node {

ClientNames::Lookup ClientNames::Ask(const smtp::IpAddress& client, absl::Duration timeout,
                                     const boost::asio::any_io_executor& caller) {
  return dns_.Start<ClientName>(caller, timeout, [this, client](smtp::DnsNotes& notes) {
    ClientName name = ConfirmClientName(client, notes);
    if (notes.complete()) Remember(client, name);
    return name;
  });
}

ClientNames::Lookup ClientNames::RecallOrAsk(const smtp::IpAddress& client, absl::Duration timeout,
                                             const boost::asio::any_io_executor& caller) {
  const absl::Duration now = clock_.SinceBoot();
  {
    MutexLock lock(mutex_);
    const auto found = remembered_.find(client);
    if (found != remembered_.end() && now < found->second.until) {
      Lookup recalled = std::make_shared<DnsResult<ClientName>>(caller);
      recalled->Set(found->second.name);
      return recalled;
    }
  }
  return Ask(client, timeout, caller);
}

void ClientNames::Remember(const smtp::IpAddress& client, const ClientName& name) {
  const bool failed = name.status == smtp::ClientNameStatus::kTemporaryFailure;
  const absl::Duration until =
      clock_.SinceBoot() + (failed ? kFailureRememberedFor : kRememberedFor);
  MutexLock lock(mutex_);
  if (remembered_.size() >= kRememberedMax) remembered_.clear();
  remembered_[client] = {name, until};
}

}  // namespace holdfast::node
