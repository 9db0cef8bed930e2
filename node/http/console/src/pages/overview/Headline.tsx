import type { OverviewResponse } from "@proto/overview_pb";
import { fullTime } from "@/lib";
import { Notice, Text, toneOf } from "@/ui";

export function Headline({
  overview: { headline, mood, queueAsOf },
}: {
  overview: OverviewResponse;
}) {
  const [first = "", ...rest] = headline.split(/(?<=\.) /);
  return (
    <Notice tone={toneOf(mood)} title={<Text>{first}</Text>}>
      <Text>{rest.join(" ")}</Text>
      {queueAsOf && ` The queue figures are from ${fullTime(queueAsOf).slice(11, 16)}.`}
    </Notice>
  );
}
