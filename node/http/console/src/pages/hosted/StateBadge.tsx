import type { HostedDomainState } from "@proto/hosted_pb";
import { label } from "@/lib";
import { Badge, type Tone } from "@/ui";

const TONES: Record<string, Tone> = { up: "well", returning: "info" };

export function StateBadge({
  of: { primaryState, overQuota, pausedReason },
}: {
  of: HostedDomainState;
}) {
  const state = pausedReason ? "paused" : primaryState || "unknown";
  return (
    <>
      <Badge tone={TONES[state] ?? "attention"}>{label(state)}</Badge>{" "}
      {overQuota && <Badge tone="trouble">Over quota</Badge>}
    </>
  );
}
