import type { SeriesResponse } from "@proto/overview_pb";
import { duration, isoTime, type Params, percent, to } from "@/lib";
import { Figure } from "@/ui";
import { fitted, MEASURES, type Measure, type Outcome, valueText } from "./series";
import "./charts.css";

/** It omits the interval in progress, which would look like a fall. */
export function Sparkline({ series, measure }: { series?: SeriesResponse; measure: Measure }) {
  const values = fitted(series?.points ?? [])
    .slice(0, -1)
    .map(measure.of);
  const max = Math.max(1, ...values.map(Number));
  const path = values.map((value, x) =>
    value === null ? "" : `${values[x - 1] == null ? "M" : "L"}${x} ${1 - value / max}`,
  );
  return (
    <svg
      className="sparkline"
      data-tone={measure.tone}
      viewBox={`0 0 ${values.length} 1`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      <path d={path.join("")} />
    </svg>
  );
}

/** The mail behind a count. */
export function searchFor(status: Outcome, series?: SeriesResponse, criteria?: Params): string {
  return to.search({ ...criteria, status, since: isoTime(series?.total?.begins) });
}

export function OutcomeFigure({
  outcome,
  series,
  criteria,
}: {
  outcome: Outcome;
  series?: SeriesResponse;
  criteria?: Params;
}) {
  const { delivered = 0n, bounced = 0n, complained = 0n } = series?.total?.counts ?? {};
  const share = (part: bigint, whole: bigint) =>
    whole ? `${percent(part, whole)} of recipients` : "recipients";
  const notes = {
    accepted: series
      ? `messages in ${duration((series.points.length - 1) * series.stepSeconds)}`
      : "messages",
    delivered: share(delivered, delivered + bounced),
    deferred: "delivery attempts",
    bounced: share(bounced, delivered + bounced),
    complained: share(complained, delivered),
  };
  const measure = MEASURES[outcome];
  return (
    <Figure
      label={measure.label}
      value={valueText(measure, series?.total)}
      note={notes[outcome]}
      href={searchFor(outcome, series, criteria)}
    >
      <Sparkline series={series} measure={measure} />
    </Figure>
  );
}
