import type { SuppressionEntry, SuppressionListResponse } from "@proto/suppression_pb";
import type { Route } from "@/lib";

export const CAUSES: Record<string, string> = {
  manual: "Manual",
  unknown_recipient: "Unknown recipient",
  mailbox_full: "Mailbox full",
  complaint: "Complaint",
  unsubscribe: "Unsubscribed",
};

export const isOptOut = (cause: string) => cause === "complaint" || cause === "unsubscribe";

/** The mail that an entry stops. */
export function scopeText(entry: SuppressionEntry): string {
  const { owner, stream, reason, onlyStream, outsideStreams } = entry;
  const whose = owner === "*" ? "" : ` of ${owner || "trusted clients"}`;
  if (outsideStreams) return `All mail${whose}`;
  if (stream === "") return `All streams${whose}`;
  if (stream === "*bulk") return `Bulk mail${whose}`;
  return `Stream ${stream}${isOptOut(reason) && !onlyStream ? " and bulk mail" : ""}${whose}`;
}

/** `q` is an address, its hash, or a domain. */
export function selectionOf({ q = "", cause = "", mailing = "" }: Route["params"]) {
  const domain = q.replace(/^\*?@/, "");
  const isAddress = domain.includes("@") || /^[0-9a-f]{24}$/.test(q);
  return { address: isAddress ? q : "", domain: isAddress ? "" : domain, reason: cause, mailing };
}

export type Selection = ReturnType<typeof selectionOf>;

export const nextPage = ({ nextPageToken }: SuppressionListResponse) =>
  nextPageToken.length > 0 ? { pageToken: nextPageToken } : undefined;
