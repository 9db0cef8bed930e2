import type { OverviewResponse } from "@proto/overview_pb";
import { useMayOpen } from "@/api";
import { fullTime } from "@/lib";
import { Notice, Prose, toneOf } from "@/ui";
import { leadingOutage } from "./primaries";
import { viewOfConcern } from "./targets";

export function Headline({ overview }: { overview: OverviewResponse }) {
  const { headline, mood, queueAsOf } = overview;
  const mayOpen = useMayOpen();
  const outage = leadingOutage(overview);
  const [label, route] = outage ? viewOfConcern(outage) : [];
  const button = route && mayOpen(route) && (
    <a className="button small" href={route}>
      {label}
    </a>
  );
  return (
    <Notice tone={toneOf(mood)} title={<Prose>{headline}</Prose>} actions={button}>
      {queueAsOf && ` The queue figures are from ${fullTime(queueAsOf).slice(11, 16)}.`}
    </Notice>
  );
}
