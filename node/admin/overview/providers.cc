#include "node/admin/overview/providers.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <string>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kOther = "other";

struct ProviderDomain {
  std::string_view name;  // Also matches its subdomains.
  std::string_view provider;
};

// Based on the MX records of 2026.
constexpr std::array kHosts = std::to_array<ProviderDomain>({
    {"google.com", "google"},
    {"googlemail.com", "google"},
    {"psmtp.com", "google"},
    {"outlook.com", "microsoft"},
    {"mx.microsoft", "microsoft"},
    {"hotmail.com", "microsoft"},
    {"yahoodns.net", "yahoo"},
    {"icloud.com", "apple"},
    {"apple.com", "apple"},
    {"gmx.net", "gmx"},
    {"web.de", "gmx"},
    {"kundenserver.de", "ionos"},
    {"1and1.com", "ionos"},
    {"ionos.com", "ionos"},
    {"t-online.de", "telekom"},
    {"protonmail.ch", "proton"},
    {"proton.ch", "proton"},
    {"zoho.com", "zoho"},
    {"zoho.eu", "zoho"},
    {"messagingengine.com", "fastmail"},
    {"pphosted.com", "proofpoint"},
    {"ppe-hosted.com", "proofpoint"},
    {"mimecast.com", "mimecast"},
    {"barracudanetworks.com", "barracuda"},
    {"iphmx.com", "cisco"},
    {"ovh.net", "ovh"},
    {"comcast.net", "comcast"},
    {"orange.fr", "orange"},
    {"mail.ru", "mailru"},
    {"yandex.ru", "yandex"},
    {"yandex.net", "yandex"},
    {"qq.com", "tencent"},
    {"163.com", "netease"},
    {"netease.com", "netease"},
});

constexpr std::array kDomains = std::to_array<ProviderDomain>({
    {"gmail.com", "google"},
    {"googlemail.com", "google"},
    {"outlook.com", "microsoft"},
    {"hotmail.com", "microsoft"},
    {"live.com", "microsoft"},
    {"msn.com", "microsoft"},
    {"hotmail.co.uk", "microsoft"},
    {"hotmail.fr", "microsoft"},
    {"outlook.de", "microsoft"},
    {"yahoo.com", "yahoo"},
    {"ymail.com", "yahoo"},
    {"aol.com", "yahoo"},
    {"yahoo.co.uk", "yahoo"},
    {"yahoo.fr", "yahoo"},
    {"yahoo.de", "yahoo"},
    {"icloud.com", "apple"},
    {"me.com", "apple"},
    {"mac.com", "apple"},
    {"gmx.de", "gmx"},
    {"gmx.net", "gmx"},
    {"gmx.at", "gmx"},
    {"gmx.ch", "gmx"},
    {"web.de", "gmx"},
    {"t-online.de", "telekom"},
    {"proton.me", "proton"},
    {"protonmail.com", "proton"},
    {"fastmail.com", "fastmail"},
    {"zoho.com", "zoho"},
    {"comcast.net", "comcast"},
    {"orange.fr", "orange"},
    {"wanadoo.fr", "orange"},
    {"mail.ru", "mailru"},
    {"yandex.ru", "yandex"},
    {"qq.com", "tencent"},
    {"163.com", "netease"},
});

bool IsAtOrBelow(std::string_view name, std::string_view place) {
  if (!name.ends_with(place)) return false;
  return name.size() == place.size() || name[name.size() - place.size() - 1] == '.';
}

template <size_t size>
std::string_view Find(const std::array<ProviderDomain, size>& places, std::string_view name) {
  const auto found = std::find_if(places.begin(), places.end(), [name](const ProviderDomain& one) {
    return IsAtOrBelow(name, one.name);
  });
  return found == places.end() ? kOther : found->provider;
}

}  // namespace

std::string_view ProviderOf(std::string_view destination, std::string_view host) {
  std::string name = absl::AsciiStrToLower(ToAbsl(host.substr(0, host.find_first_of(" [:"))));
  if (name.ends_with('.')) name.pop_back();
  return name.empty() ? Find(kDomains, destination) : Find(kHosts, name);
}

}  // namespace holdfast::node
