// node/common/admin_identity.h
// An administrator's certificate has its name as the common name, and its role in the URI
// holdfast://<cluster id>/admin/<role>.
// Threads: pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/text.h"

namespace holdfast::node {

struct AdminIdentity {
  std::string cluster_id;
  std::string role;  // "viewer", "helpdesk" or "operator"; later versions may have more.

  std::string ToUri() const { return format("holdfast://{}/admin/{}", cluster_id, role); }

  static std::optional<AdminIdentity> FromUri(std::string_view uri) {
    constexpr std::string_view kBefore = "holdfast://";
    constexpr std::string_view kBetween = "/admin/";
    if (!uri.starts_with(kBefore)) return std::nullopt;
    uri.remove_prefix(kBefore.size());
    const size_t at = uri.find(kBetween);
    if (at == std::string_view::npos) return std::nullopt;
    return AdminIdentity{std::string(uri.substr(0, at)),
                         std::string(uri.substr(at + kBetween.size()))};
  }
};

}  // namespace holdfast::node
