#include "node/admin/overview/concern_target.h"

#include <string>

namespace holdfast::node {
namespace {

struct TargetRule {
  std::string_view prefix;  // If it ends with a space, the target's name follows.
  admin::ConcernTarget::Kind kind;
};

// The first match applies.
constexpr TargetRule kTargetRules[] = {
    {"holdfast kept list", admin::ConcernTarget::DEAD_LETTERS},
    {"holdfast action list", admin::ConcernTarget::AUTOMATIC_ACTION},
    {"holdfast queue list --state=held", admin::ConcernTarget::HELD_MAIL},
    {"holdfast queue list --destination ", admin::ConcernTarget::DESTINATION},
    {"holdfast queue retry --destination ", admin::ConcernTarget::DESTINATION},
    {"holdfast dkim check ", admin::ConcernTarget::SENDING_DOMAIN},
    {"holdfast domain check ", admin::ConcernTarget::SENDING_DOMAIN},
    {"holdfast user start ", admin::ConcernTarget::USER},
    {"holdfast secret set ", admin::ConcernTarget::SECRET},
    {"holdfast hosted list", admin::ConcernTarget::PRIMARY},
    {"holdfast acme", admin::ConcernTarget::CERTIFICATE},
    {"holdfast tls", admin::ConcernTarget::CERTIFICATE},
    {"node ", admin::ConcernTarget::NODE},
    {"stream ", admin::ConcernTarget::STREAM},
};

}  // namespace

void SetTarget(admin::ConcernTarget::Kind kind, std::string_view name, admin::Concern* concern) {
  concern->mutable_target()->set_kind(kind);
  concern->mutable_target()->set_name(std::string(name));
}

void InferTarget(admin::Concern* concern) {
  for (const auto& [prefix, kind] : kTargetRules) {
    std::string_view text =
        prefix.starts_with("holdfast ") ? concern->command() : concern->subject();
    if (!text.starts_with(prefix)) continue;
    text.remove_prefix(prefix.size());
    const bool is_named = prefix.ends_with(' ') && !text.starts_with('-');
    return SetTarget(kind, is_named ? text.substr(0, text.find(' ')) : "", concern);
  }
  SetTarget(admin::ConcernTarget::CLUSTER, "", concern);
}

}  // namespace holdfast::node
