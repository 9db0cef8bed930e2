// smtp/compose/tracking.h
// Open and click tracking in the text and HTML of a message that is being composed: adds an image
// before </body>, and replaces the targets of http and https links. All other bytes stay.
//
// These links are never replaced:
//  - unsubscribe links: those that the caller names, and any with "unsubscribe" in their target;
//  - those marked `disable-tracking` (as at Mailgun) or `clicktracking=off` (as at SendGrid);
//  - those whose target is not certain, such as one with a character reference like &copy;.
//
// Threads: pure functions and values.
// Limits:  links beyond the constants below stay as they are. The time is linear.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <string_view>

namespace holdfast::smtp {

inline constexpr size_t kTrackedLinksMax = 1000;  // In each part.
inline constexpr size_t kTrackedTargetBytesMax = 1024;

// What a sender asks for.
struct Tracking {
  bool opens = false;
  bool clicks = false;       // Of links in HTML.
  bool text_clicks = false;  // Of URLs in plain text.

  bool any() const { return opens || clicks || text_clicks; }
};

// Returns the URL that redirects to `target`, or that of the image if `target` is empty. If the
// result is empty, nothing is changed.
using TrackingUrlOf = std::function<std::string(std::string_view target)>;

struct Tracker {
  Tracking wanted = {};
  TrackingUrlOf url_of = nullptr;  // Null: nothing is tracked.
};

// Targets as LinkTarget() returns them.
using UnsubscribeTargets = std::set<std::string, std::less<>>;

std::string TrackedHtml(std::string_view html, const Tracker& tracker,
                        const UnsubscribeTargets& unsubscribe);
std::string TrackedText(std::string_view text, const Tracker& tracker,
                        const UnsubscribeTargets& unsubscribe);

// The targets in the List-Unsubscribe fields of a header section.
UnsubscribeTargets ListUnsubscribeTargets(std::string_view header);

// Printable ASCII that a browser reads as the same URL as `url`, so it can stand in a Location
// field. Empty unless `url` is an http or https URL within kTrackedTargetBytesMax.
std::string LinkTarget(std::string_view url);

}  // namespace holdfast::smtp
