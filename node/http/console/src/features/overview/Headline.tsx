import type { OverviewResponse } from "@proto/overview_pb";
import { fullTime } from "@/lib";
import { Notice, Prose, toneOf } from "@/ui";

export function Headline({
  overview: { headline, mood, queueAsOf },
}: {
  overview: OverviewResponse;
}) {
  return (
    <Notice tone={toneOf(mood)} title={<Prose>{headline}</Prose>}>
      {queueAsOf && ` The queue figures are from ${fullTime(queueAsOf).slice(11, 16)}.`}
    </Notice>
  );
}
