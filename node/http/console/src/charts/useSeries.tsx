import { Overview, type SeriesRequest_By } from "@proto/overview_pb";
import { useQuery } from "@tanstack/react-query";
import { read, useOverview, useSession } from "@/api";
import { here, navigate, toMs, useParams } from "@/lib";
import { Segments } from "@/ui";
import { startOf, stepFor } from "./series";

const PERIODS = { "1h": "Hour", "24h": "Day", "7d": "Week", "30d": "30 days" };
const HOURS = { "1h": 1, "24h": 24, "7d": 168, "30d": 720 };

function usePeriod() {
  const { period = "" } = useParams();
  return Object.hasOwn(PERIODS, period) ? (period as keyof typeof PERIODS) : "24h";
}

export function PeriodSwitch() {
  return (
    <Segments
      label="Period"
      options={PERIODS}
      value={usePeriod()}
      onChange={(period) => navigate(here({ period }), { replace: true })}
    />
  );
}

/** The series for the period of the PeriodSwitch. */
export function useSeries(
  filter: { by?: SeriesRequest_By; name?: string; rowsMax?: number; withRejections?: boolean } = {},
) {
  const period = usePeriod();
  const { data: overview, dataUpdatedAt } = useOverview();
  async function queryFn({ signal }: { signal: AbortSignal }) {
    // By the node's clock, because the browser's may be wrong.
    const now = Math.floor(
      (Date.now() + (overview?.at ? toMs(overview.at) - dataUpdatedAt : 0)) / 1000,
    );
    const from = (since: number) =>
      read(
        Overview.method.series,
        { ...filter, since: { seconds: BigInt(since) }, stepSeconds: stepFor(now - since) },
        { signal },
      );
    const whole = await from(now - HOURS[period] * 3600);
    // Statistics that began recently get shorter steps.
    const first = whole.points.find(({ counts }) => counts);
    const since = Math.min(startOf(first), now - 3600);
    return first && !filter.by && stepFor(now - since) < whole.stepSeconds ? from(since) : whole;
  }
  const subject = JSON.stringify(filter);
  return useQuery({
    queryKey: ["series", subject, period],
    queryFn,
    enabled: Boolean(useSession()),
    refetchInterval: HOURS[period] > 24 ? 30_000 : 5000,
    placeholderData: (data, query) => (query?.queryKey[1] === subject ? data : undefined),
  });
}
