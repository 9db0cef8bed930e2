#include "ops/cli/postfix/postfix_directories.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "ops/cli/postfix/postfix_ldap_filter.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kDirectories =
    "LDAP directories whose recipients are copied into the lists of hosted domains.";

template <typename Texts>
std::string QuotedList(const Texts& texts) {
  std::string list;
  for (const std::string& text : texts) list += (list.empty() ? "" : ", ") + PostfixQuoted(text);
  return format("[{}]", list);
}

// "dc1.example", "dc1.example:3268" or "ldaps://dc1.example/".
std::string LdapUrl(std::string host, const std::string& port) {
  if (host.ends_with('/')) host.pop_back();
  if (host.contains("://")) return LowerAscii(host);
  const bool has_port = host.contains(':') && !host.ends_with(']');
  return format("ldap://{}{}", LowerAscii(host), has_port || port == "389" ? "" : ":" + port);
}

bool IsLoopbackLdapUrl(std::string_view url) {
  url.remove_prefix(url.find("://") + 3);
  const std::string_view host =
      url.starts_with('[') ? url.substr(1, url.find(']') - 1) : url.substr(0, url.find(':'));
  return host == "localhost" || IsLoopbackText(host);
}

std::string DirectoryText(std::string_view name, std::string_view place, std::string_view secret,
                          const PostfixLdapFilter& filter,
                          const std::vector<std::string>& domains) {
  return format(
      "directories {{\n  name: \"{}\"\n{}{}  recipients {{\n    filter: {}\n    attributes: {}\n"
      "    domains: {}\n  }}\n}}",
      name, place, secret.empty() ? "" : format("  password_secret: \"{}\"\n", secret),
      PostfixQuoted(filter.text), QuotedList(filter.attributes), QuotedList(domains));
}

}  // namespace

// Those of a file, or in the old form, the settings of main.cf that begin with the table's name.
class PostfixDirectories::Parameters {
 public:
  Parameters(const PostfixContext& context, const std::string& source)
      : context_(context), is_file_(source.starts_with('/') || source.starts_with('.')) {
    if (!is_file_) prefix_ = source + "_";
    const std::optional<std::string> text = is_file_ ? context.read(source) : "";
    is_readable_ = text.has_value();
    for (PostfixEntry& one : ReadPostfixSettings(text.value_or(""), source))
      entries_[one.name] = one;
  }

  bool is_readable() const { return is_readable_; }
  // Without a line if it is not given.
  PostfixEntry At(const std::string& name) const {
    if (is_file_) return entries_.contains(name) ? entries_.at(name) : PostfixEntry();
    context_.Take(prefix_ + name);
    PostfixEntry entry = context_.settings.At(prefix_ + name);
    entry.value = context_.settings.Value(prefix_ + name);
    return entry;
  }
  std::string Value(const std::string& name, std::string_view otherwise = "") const {
    const PostfixEntry entry = At(name);
    return entry.line > 0 ? entry.value : std::string(otherwise);
  }
  bool IsOn(const std::string& name) const { return LowerAscii(Value(name)) == "yes"; }

  // Postfix finds an entry only if it has one of the attributes for results.
  std::string WithResult(const std::string& query, const PostfixLdapFilter& filter) const {
    std::string names = Value("result_attribute", "maildrop");
    for (const char* const kind : {"special", "terminal", "leaf"})
      names += " " + Value(format("{}_result_attribute", kind));
    std::set<std::string> without_result = filter.attributes;
    std::string present;
    const std::vector<std::string> results = SplitPostfixList(names);
    for (const std::string& name : results) {
      without_result.erase(LowerAscii(name));
      present += format("({}=*)", name);
    }
    const std::string whole = query.starts_with('(') ? query : format("({})", query);
    if (without_result.empty()) return whole;
    return format("(&{}{})", whole, results.size() == 1 ? present : format("(|{})", present));
  }

 private:
  const PostfixContext& context_;
  const bool is_file_;
  bool is_readable_ = false;
  std::string prefix_;
  std::map<std::string, PostfixEntry> entries_;
};

std::string PostfixDirectories::ReadTable(const Parameters& parameters, Table* table) const {
  if (!parameters.is_readable()) return "its file can't be read";
  const std::string query = parameters.Value("query_filter", "mailacceptinggeneralid=%s");
  std::optional<PostfixLdapFilter> filter = ReadPostfixLdapFilter(query);
  if (filter) filter = ReadPostfixLdapFilter(table->query = parameters.WithResult(query, *filter));
  if (!filter)
    return format("its filter `{}` does more than compare attributes with %s or %u", query);
  const std::string base = parameters.Value("search_base");
  if (base.contains('%')) return "its search_base depends on the address";
  const std::string bind = LowerAscii(parameters.Value("bind", "yes"));
  if (bind == "sasl" || !parameters.Value("tls_cert").empty())
    return "it logs in with SASL or a certificate";
  const PostfixTables domains = ReadPostfixPatterns(parameters.Value("domain"), {}, context_.read);
  if (!domains.problems.empty() || !domains.lost.empty()) return "its `domain` can't be read";
  for (const PostfixEntry& one : domains.entries) table->domains.insert(one.name);

  std::vector<std::string> urls;
  bool is_verified = true;
  for (const std::string& host : SplitPostfixList(parameters.Value("server_host", "localhost"))) {
    const std::string& url =
        urls.emplace_back(LdapUrl(host, parameters.Value("server_port", "389")));
    const bool has_tls = url.starts_with("ldaps:") || parameters.IsOn("start_tls");
    is_verified &= has_tls ? parameters.IsOn("tls_require_cert") : IsLoopbackLdapUrl(url);
  }
  table->place = format("  urls: {}\n  base: {}\n", QuotedList(urls), PostfixQuoted(base));
  if (const std::string file = parameters.Value("tls_ca_cert_file"); !file.empty())
    table->place += format("  authority_file: {}\n", PostfixQuoted(file));
  const std::string account = parameters.Value("bind_dn");
  PostfixEntry password = parameters.At("bind_pw");
  // With an empty password, a bind is anonymous.
  if (bind != "no" && bind != "none" && !account.empty() && !password.value.empty()) {
    table->place += format("  bind_dn: {}\n", PostfixQuoted(account));
    table->secret = {
        "", account, urls.empty() ? "" : urls.front(), std::exchange(password.value, ""), {}};
    table->secret.from = password;
  }
  if (!is_verified || !parameters.Value("tls_ca_cert_dir").empty()) {
    table->differences.emplace_back(
        "now needs TLS, with a certificate for the name in `urls`: set authority_file unless the "
        "system trusts its issuer");
  }
  if (LowerAscii(parameters.Value("scope", "sub")) != "sub")
    table->differences.emplace_back("is now searched at all levels below its base");
  const auto policy = node::ReadPolicy(DirectoryText(
      "a", table->place, table->secret.password.empty() ? "" : "a", *filter, {"a.example"}));
  return policy.ok() ? "" : policy.problems.front().text;
}

std::optional<std::string> PostfixDirectories::Read(std::string_view setting) {
  const PostfixEntry at = context_.settings.At(setting);
  std::string others;
  bool is_complete = true;
  for (const std::string& word : SplitPostfixList(context_.settings.Value(setting))) {
    std::string_view name = word;
    while (name.starts_with("proxy:")) name.remove_prefix(6);
    if (!name.starts_with("ldap:")) {
      others += word + " ";
      continue;
    }
    Table table;
    table.name = name;
    table.from = at;
    const std::string why = ReadTable(Parameters(context_, table.name.substr(5)), &table);
    if (why.empty()) {
      tables_.push_back(std::move(table));
      continue;
    }
    is_complete = false;
    context_.notes.NotPossible(
        at, format("{} is not converted, because {}; write an entry in `directories` for it", name,
                   why));
  }
  return is_complete ? std::optional(others) : std::nullopt;
}

std::vector<size_t> PostfixDirectories::TablesOf(std::string_view setting,
                                                 const std::string& domain) const {
  std::vector<size_t> found;
  for (size_t i = 0; i < tables_.size(); ++i) {
    const Table& table = tables_[i];
    if (table.from.name == setting && (table.domains.empty() || table.domains.contains(domain)))
      found.push_back(i);
  }
  return found;
}

bool PostfixDirectories::Add(std::string_view setting, const std::string& domain) {
  const std::vector<size_t> tables = TablesOf(setting, domain);
  const auto differs = [&](size_t i) { return tables_[i].place != tables_[tables.front()].place; };
  if (std::ranges::any_of(tables, differs)) return false;
  domains_[tables].push_back(domain);
  for (const size_t i : tables) tables_[i].is_used = true;
  return true;
}

std::vector<PostfixSecret> PostfixDirectories::Write() const {
  for (const Table& table : tables_) {
    if (table.is_used) continue;
    context_.notes.NotPossible(
        table.from, format("{} is not converted, because no hosted domain gets its list from "
                           "it; write an entry in `directories` for it",
                           table.name));
  }
  std::vector<PostfixSecret> secrets;
  size_t count = 0;
  for (const auto& [positions, domains] : domains_) {
    const std::string name = ++count == 1 ? "ldap" : format("ldap-{}", count);
    const Table& first = tables_[positions.front()];
    std::string query;
    for (const size_t position : positions) {
      const Table& table = tables_[position];
      query += table.query;
      for (const std::string& text : table.differences)
        context_.notes.NotPossible(table.from, format("{} {}", table.name, text));
    }
    if (positions.size() > 1) query = format("(|{})", query);
    // Without a filter, the policy's reader refuses the entry, which is then reported.
    const PostfixLdapFilter filter = ReadPostfixLdapFilter(query).value_or(PostfixLdapFilter());
    if (!filter.is_exact) {
      context_.notes.NotPossible(first.from, format("each of the attributes {} now counts in every "
                                                    "entry that the filter finds",
                                                    QuotedList(filter.attributes)));
    }
    const bool has_secret = !first.secret.password.empty();
    if (has_secret) secrets.emplace_back(first.secret).name = name;
    context_.policy.Add(kDirectories,
                        DirectoryText(name, first.place, has_secret ? name : "", filter, domains),
                        first.from);
    context_.notes.Differs(
        {first.from.name, "", "", 0},
        "the directory is copied every five minutes, so a new address is refused "
        "until then, unless its profile has `verify: ASK_PRIMARY`; subdomains "
        "that main.cf does not list get no mail");
  }
  return secrets;
}

}  // namespace holdfast::cli
