#include "ops/cli/output/node_names.h"

#include <cctype>
#include <charconv>
#include <vector>

#include "base/text.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

struct NodeMention {
  uint64_t id = 0;
  size_t begin = 0;  // Of the id in the text.
  size_t end = 0;
};

bool SkipOneOf(std::initializer_list<std::string_view> words, std::string_view text, size_t* at) {
  for (const std::string_view word : words) {
    if (!text.substr(*at).starts_with(word)) continue;
    *at += word.size();
    return true;
  }
  return false;
}

// Not so after the "10" of "10.0.0.1" or "10th".
bool NumberEndsAt(std::string_view text, size_t at) {
  SkipOneOf({".", ":", "=", "'", "-"}, text, &at);
  return at == text.size() || std::isalnum(static_cast<unsigned char>(text[at])) == 0;
}

std::vector<NodeMention> NodeMentionsIn(std::string_view text) {
  std::vector<NodeMention> all;
  for (size_t word = 0; word < text.size(); ++word) {
    if (text[word] == '`' || text[word] == '"') word = text.find(text[word], word + 1);
    if (word == std::string_view::npos) break;
    if (word > 0 && text[word - 1] != ' ' && text[word - 1] != '(') continue;
    size_t at = word;
    const bool is_list = SkipOneOf({"nodes ", "Nodes "}, text, &at);
    if (!is_list && !SkipOneOf({"node ", "Node "}, text, &at)) continue;
    do {
      NodeMention one{0, at, 0};
      const char* const end =
          std::from_chars(text.data() + at, text.data() + text.size(), one.id).ptr;
      at = one.end = static_cast<size_t>(end - text.data());
      if (one.id == 0 || !NumberEndsAt(text, at)) break;
      all.push_back(one);
    } while (is_list && SkipOneOf({", ", " and ", " or "}, text, &at));
  }
  return all;
}

}  // namespace

std::string MemberNames::Text(uint64_t id, std::string_view hostname) {
  if (hostname.empty() || hostname.starts_with('[')) return std::to_string(id);
  return format("{} ({})", id, Shown(hostname));
}

std::string MemberNames::Of(uint64_t id) const {
  return names_.contains(id) ? Text(id, names_.at(id)) : std::to_string(id);
}

std::string MemberNames::In(std::string_view text) const {
  std::map<uint64_t, std::string> unused = names_;
  std::string named;
  size_t copied = 0;
  for (const NodeMention& one : NodeMentionsIn(text)) {
    const auto name = unused.extract(one.id);
    if (name.empty() || text.contains(name.mapped())) continue;
    named.append(text.substr(copied, one.begin - copied)).append(Of(one.id));
    copied = one.end;
  }
  return named.append(text.substr(copied));
}

bool MemberNames::AreNeededIn(std::string_view text) { return !NodeMentionsIn(text).empty(); }

}  // namespace holdfast::cli
