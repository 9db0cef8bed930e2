import { create } from "@bufbuild/protobuf";
import {
  type SeriesPoint,
  type SeriesResponse,
  SeriesResponseSchema,
  type TrafficDay,
} from "@proto/overview_pb";
import { count, duration } from "@/lib/format";
import type { Tone } from "@/ui";

/** One quantity of a chart. `null` is unknown. */
export interface Measure {
  label: string;
  tone: Tone;
  of: (point: SeriesPoint) => number | null;
  text?: (value: number) => string;
}

export const OUTCOMES = ["accepted", "delivered", "deferred", "bounced", "complained"] as const;
export type Outcome = (typeof OUTCOMES)[number];

const outcome = (key: Outcome, label: string, tone: Tone): Measure => ({
  label,
  tone,
  of: ({ counts }) => (counts ? Number(counts[key]) : null),
});

function delay(seconds: number): string {
  if (seconds > 0 && seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  return seconds < 120 ? `${count(seconds)} s` : duration(seconds);
}

export const MEASURES = {
  accepted: outcome("accepted", "Accepted", "info"),
  delivered: outcome("delivered", "Delivered", "well"),
  deferred: outcome("deferred", "Deferred", "attention"),
  bounced: outcome("bounced", "Bounced", "trouble"),
  complained: outcome("complained", "Complaints", "trouble"),
  queued: {
    label: "Peak",
    tone: "info",
    of: ({ queued }) => (queued === undefined ? null : Number(queued)),
  },
  median: {
    label: "Median",
    tone: "info",
    of: (point) => point.deliverySecondsMedian ?? null,
    text: delay,
  },
  p95: {
    label: "95th percentile",
    tone: "attention",
    of: (point) => point.deliverySecondsP95 ?? null,
    text: delay,
  },
} satisfies Record<string, Measure>;

export const DELIVERIES = [MEASURES.delivered, MEASURES.deferred, MEASURES.bounced];

export function valueText({ of, text = count }: Measure, point: SeriesPoint | undefined): string {
  const value = point ? of(point) : null;
  return value === null ? "–" : text(value);
}

/** In seconds since 1970. */
export const startOf = (point: SeriesPoint | undefined) => Number(point?.begins?.seconds ?? 0);

export const POINTS_MIN = 5;

/** Drops the time before the statistics began, so that a young cluster fills its chart. */
export function fitted(points: SeriesPoint[]): SeriesPoint[] {
  const first = points.findIndex(({ counts }) => counts);
  return points.slice(Math.max(0, Math.min(first, points.length - POINTS_MIN)));
}

/** The shortest step that gives at most 90 bars. */
export function stepFor(seconds: number): number {
  return (
    60 * ([1, 2, 5, 10, 20, 60, 120, 360].find((minutes) => seconds <= minutes * 60 * 90) ?? 720)
  );
}

/** Each measure's values, added to those of the measures before it. */
export function stacked(measures: Measure[], points: SeriesPoint[]): (number | null)[][] {
  return measures.map((measure, index) =>
    points.map((point) =>
      measure.of(point) === null
        ? null
        : measures.slice(0, index + 1).reduce((sum, { of }) => sum + (of(point) ?? 0), 0),
    ),
  );
}

/** The overview's own counts, which a visitor may see. */
export function seriesOfDay(day: TrafficDay): SeriesResponse {
  const between = (from: number, to: number) => {
    const sum = (values: number[]) => BigInt(values.slice(from, to).reduce((a, b) => a + b, 0));
    const counts = {
      accepted: sum(day.accepted),
      delivered: sum(day.delivered),
      deferred: sum(day.deferred),
      bounced: sum(day.bounced),
    };
    return {
      begins: { seconds: (day.begins?.seconds ?? 0n) + BigInt(from * day.stepSeconds) },
      counts,
    };
  };
  const points = day.accepted.map((_, index) => {
    const { begins, counts } = between(index, index + 1);
    const incomplete = day.missing.includes(index);
    return {
      begins,
      incomplete,
      counts: !incomplete || Object.values(counts).some(Boolean) ? counts : undefined,
    };
  });
  return create(SeriesResponseSchema, {
    stepSeconds: day.stepSeconds,
    points,
    total: between(0, points.length),
  });
}
