// node/runtime/history/search_criteria.h
// SearchCriteria is a checked TraceRequest. It says which terms narrow the search, and whether
// a message matches.
// Threads: thread-compatible. Pure.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/runtime/history/search_terms.h"
#include "proto/history.pb.h"

namespace holdfast::node {

class SearchCriteria {
 public:
  using Events = std::vector<admin::MailEvent>;

  // `request` has passed ExpandQuery(). `delimiters` begin address extensions.
  static absl::StatusOr<SearchCriteria> Read(const admin::TraceRequest& request,
                                             std::string_view delimiters);

  // An address without a dot in its domain may be whole, as root@localhost is, or cut short. It
  // becomes a part of an address unless the store has a message under one of its terms.
  void ResolveAddresses(const std::function<bool(const std::vector<Term>&)>& is_indexed);

  // A match is indexed under at least one term of each list. There is at least one list.
  std::vector<std::vector<Term>> IndexTerms() const;
  // The recipients that the criteria select, or else all. nullopt: the message does not match.
  // Neither its id nor its time is checked.
  std::optional<std::vector<admin::TracedRecipient>> Match(std::string_view queue_id,
                                                           const Events& events) const;

  // The words, subject and parts of addresses, which have no index. Each is a fragment.
  struct TextFilter {
    uint32_t fragments = 0;  // A bit for each. A match has each in one of its events.
    std::vector<std::string> texts;
    std::vector<std::string> needles;  // The bytes of an event with a fragment have one of them.
    bool has_terms = false;            // The index also narrows the search.

    bool operator==(const TextFilter&) const = default;
  };
  // Call it after ResolveAddresses().
  TextFilter Filter() const;
  // It may also set bits that are not the filter's.
  uint32_t FragmentsIn(const admin::MailEvent& event) const;

  const std::string& queue_id() const { return queue_id_; }  // Empty: any.
  const std::string& below() const { return below_; }        // Ids are less. Empty: no limit.
  absl::Time since() const { return since_; }
  absl::Time until() const { return until_; }
  size_t results_max() const { return results_max_; }
  bool wants_accepted() const { return !IsRejection(outcome_); }
  bool wants_rejections() const { return wants_rejections_; }

 private:
  // A part of a text in lower case, and the same in A-labels if it may be a domain.
  struct Fragment {
    std::string folded;
    std::string ascii;

    static Fragment Of(std::string_view text);
    bool IsIn(std::string_view folded_text) const;
  };
  struct Address {
    std::string exact;  // As in a Term. Empty: only `part` is known.
    Fragment part;
    std::vector<Term> terms = {};  // An exact match has one of them. Empty: there is none.
  };

  std::optional<Address> ReadAddress(std::string_view text,
                                     const std::vector<TermKind>& kinds) const;
  absl::Status ReadRange(const admin::TraceRequest& request);
  bool IsAddress(const Address& wanted, std::string_view address) const;
  bool IsSender(const Address& wanted, const admin::MailEvent& event) const;
  bool IsRecipient(const Address& wanted, const admin::TracedRecipient& recipient) const;
  bool NamesRecipient(const Address& wanted, const admin::MailEvent& event) const;
  bool HasWords(std::string_view queue_id, const Events& events) const;
  bool HasOutcome(const admin::TracedRecipient& recipient, const Events& events) const;

  std::string queue_id_;
  std::string below_;
  absl::Time since_ = absl::InfinitePast();
  absl::Time until_ = absl::InfiniteFuture();
  size_t results_max_ = 0;
  bool wants_rejections_ = false;
  std::string delimiters_;
  std::optional<Address> to_;
  std::optional<Address> from_;
  std::optional<Address> either_;
  std::vector<Term> terms_;
  std::vector<Fragment> words_;
  Fragment subject_;
  std::string outcome_;
};

}  // namespace holdfast::node
