import { create } from "@bufbuild/protobuf";
import type { MailingProgress } from "@proto/mailing_pb";
import { SeriesResponseSchema } from "@proto/overview_pb";
import { POINTS_MIN } from "@/charts/series";

const BARS_MAX = 64;
const STEP_SECONDS_MIN = 64;

/** Turns running totals into equal steps. The node's intervals are powers of two, and stay whole. */
export function progressSeries(progress: MailingProgress[]) {
  const totals = progress.map((point) => ({ ...point, at: Number(point.at?.seconds ?? 0) }));
  const first = totals[0]?.at ?? 0;
  const last = totals.at(-1)?.at ?? 0;
  const interval = (totals[1]?.at ?? first) - first;
  const step =
    2 ** Math.ceil(Math.log2(Math.max(STEP_SECONDS_MIN, interval, (last - first) / BARS_MAX)));
  const start = first - (first % step);

  const by = (time: number) =>
    totals.filter(({ at }) => at <= time).at(-1) ?? { delivered: 0, failed: 0 };
  const between = (from: number, to: number) => ({
    begins: { seconds: BigInt(from) },
    counts: {
      delivered: BigInt(by(to).delivered - by(from).delivered),
      bounced: BigInt(by(to).failed - by(from).failed),
    },
  });
  const length = Math.max(POINTS_MIN, Math.ceil((last - start) / step));
  return create(SeriesResponseSchema, {
    stepSeconds: step,
    points: Array.from({ length }, (_, index) =>
      between(start + index * step, start + (index + 1) * step),
    ),
    total: between(start, last),
  });
}
