// node/http/compat/mailgun_templates.h
// Mailgun's routes for stored templates. A template has one version, which is always active.
//
//   GET POST        /v3/{domain}/templates
//   GET PUT DELETE  /v3/{domain}/templates/{name}                  PUT changes the description
//   GET POST        /v3/{domain}/templates/{name}/versions         POST replaces the version
//   GET PUT         /v3/{domain}/templates/{name}/versions/{tag}
//
// Threads: see ApiRouter. Lifetime: the store outlives the server.
#pragma once

#include "node/bulk/templates/template_store.h"
#include "node/inbound/api/router.h"

namespace holdfast::node {

// kInvalidArgument, at `field`: `tag` is not that of the template's version.
absl::Status CheckVersionTag(std::string_view field, const StoredTemplate& stored,
                             std::string_view tag);

// `route` has the members that all of these routes share.
void AddMailgunTemplateRoutes(TemplateStore& templates, ApiRoute route, ApiRouter& router);

}  // namespace holdfast::node
