// queue/schedule/limit_key.h
// LimitKey identifies the subject of a limit: a destination, or a next hop that serves any number
// of destinations (a smarthost, or the hosts of a large receiver), a stream, or the adaptive limits
// of a pool at a receiver. The last is never sent to another node.
//
// Its text is used between nodes and as a map key. A destination's text is its name; a next hop's
// has a suffix that no destination can have. A node that predates next-hop limits treats it as a
// destination without a rule and applies the general limit. So do all nodes below the feature level
// that introduces next-hop rules.
//
// Threads: values.
#pragma once

#include <compare>
#include <string>
#include <string_view>
#include <utility>

namespace holdfast::queue {

class LimitKey {
 public:
  LimitKey() = default;  // An empty key.
  static LimitKey Destination(std::string name) { return LimitKey(std::move(name)); }
  // `name`: "smtp.example", "smtp.example:587", "192.0.2.1", or ".example" for all hosts below it.
  static LimitKey NextHop(std::string_view name) {
    return LimitKey(std::string(name) + std::string(kNextHopMark));
  }
  static LimitKey Stream(std::string_view name) {
    return LimitKey(std::string(name) + std::string(kStreamMark));
  }
  static LimitKey Receiver(std::string id, std::string_view pool) {
    return LimitKey(std::move(id.append(1, '\n').append(pool).append(kReceiverMark)));
  }
  // The part of a receiver's limits that covers only some mail. `scope` is not empty.
  LimitKey Within(std::string_view scope) const {
    return LimitKey(std::string(text_).insert(text_.find('\n') + 1, std::string(scope) + '\t'));
  }
  static LimitKey FromText(std::string text) { return LimitKey(std::move(text)); }

  const std::string& text() const { return text_; }
  bool is_next_hop() const { return text_.ends_with(kNextHopMark); }
  bool is_stream() const { return text_.ends_with(kStreamMark); }
  bool is_receiver() const { return text_.ends_with(kReceiverMark); }
  bool is_scope() const { return is_receiver() && text_.contains('\t'); }
  std::string_view name() const {
    const std::string_view text = text_;
    if (is_receiver()) return text.substr(0, text.find('\n'));
    if (is_stream()) return text.substr(0, text.size() - kStreamMark.size());
    return is_next_hop() ? text.substr(0, text.size() - kNextHopMark.size()) : text;
  }

  friend auto operator<=>(const LimitKey&, const LimitKey&) = default;

 private:
  // No domain or address literal has this suffix, and no domain rule matches it.
  static constexpr std::string_view kNextHopMark = "/next-hop";
  static constexpr std::string_view kStreamMark = "/stream";
  static constexpr std::string_view kReceiverMark = "/receiver";

  explicit LimitKey(std::string text) : text_(std::move(text)) {}

  std::string text_;
};

}  // namespace holdfast::queue
