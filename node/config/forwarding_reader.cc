#include "node/config/forwarding_reader.h"

#include <optional>
#include <string>

#include "base/text.h"
#include "node/config/config_values.h"
#include "node/config/stream_settings.h"
#include "node/config/trust_reader.h"
#include "node/config/written_names.h"

namespace holdfast::node {
namespace {

void ReadOwnDomains(const ConfigScope& scope, ForwardingSettings* forwarding) {
  for (int i = 0; i < scope.CountOf("own_domains"); ++i) {
    const std::string text = scope.Text("own_domains", i);
    const std::string dot = text.starts_with('.') ? "." : "";
    if (const std::optional<std::string> domain = WrittenDomain(text.substr(dot.size()))) {
      forwarding->own_domains.insert(dot + *domain);
    } else {
      scope.ProblemAt("own_domains", i,
                      format("`{}` is not a valid domain, such as \"example.com\", or "
                             "\".example.com\" for its subdomains",
                             text));
    }
  }
}

}  // namespace

void ReadForwarding(const ConfigScope& root, const PolicyReadOptions& options,
                    PolicySettings* settings) {
  constexpr int kImportedSecretsMax = 8;
  if (!root.Has("forwarding")) {
    for (int i = 0; i < root.CountOf("domain_profiles"); ++i) {
      const ConfigScope profile = root.Nested("domain_profiles", i);
      bool forwards = false;
      profile.ReadFlag("forward", &forwards);
      if (!forwards) continue;
      profile.Problem("forward", R"(this needs `forwarding { domain: "..." secret: "..." }`)");
    }
    return;
  }
  const ConfigScope scope = root.Nested("forwarding");
  ForwardingSettings& forwarding = settings->forwarding.emplace();
  const std::string text = scope.RequiredText("domain");
  forwarding.domain = WrittenDomain(text).value_or("");
  if (!text.empty() && (!forwarding.domain.contains('.') || forwarding.domain.starts_with('[') ||
                        ParseIpAddress(text))) {
    scope.Problem("domain",
                  format("`{}` is not a valid domain, such as \"fwd.example.net\"", text));
  }
  for (const auto& [name, stream] : settings->streams->by_name) {
    if (stream.return_domain.empty() || stream.return_domain != forwarding.domain) continue;
    scope.Problem("domain", format("it is the return domain of the stream `{}`; use another, so "
                                   "that forwarded mail does not share its reputation",
                                   name));
  }
  ReadOwnDomains(scope, &forwarding);
  forwarding.secret = RequiredSecret(scope, "secret", options);
  for (int i = 0; i < scope.CountOf("imported_secrets"); ++i) {
    const std::string& name =
        forwarding.imported_secrets.emplace_back(scope.Text("imported_secrets", i));
    if (i == kImportedSecretsMax) {
      scope.ProblemAt("imported_secrets", i, format("at most {} are allowed", kImportedSecretsMax));
    } else if (!IsPlainName(name)) {
      scope.ProblemAt("imported_secrets", i, "expected the name of a secret, not its value");
    } else if (options.secrets && !options.is_earlier && !options.secrets->contains(name)) {
      scope.Note(ProblemKind::kMistake, "imported_secrets", i,
                 format("there is no secret `{}`; create it with `holdfast secret set`", name),
                 name);
    }
  }
}

}  // namespace holdfast::node
