import type { HostedDomainState } from "@proto/hosted_pb";
import { label } from "@/lib";
import { Badge, type Tone } from "@/ui";

const TONES: Record<string, Tone> = { up: "well", returning: "info" };

export function StateBadge({
  of: { primaryState, primaryNotReached, overQuota, pausedReason },
}: {
  of: HostedDomainState;
}) {
  const known = primaryNotReached ? "not contacted yet" : primaryState || "unknown";
  const state = pausedReason ? "paused" : known;
  return (
    <>
      <Badge tone={TONES[state] ?? "attention"}>{label(state)}</Badge>{" "}
      {overQuota && <Badge tone="trouble">Over quota</Badge>}
    </>
  );
}
