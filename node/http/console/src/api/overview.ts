import { fromJson } from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";
import { Overview, OverviewResponseSchema } from "@proto/overview_pb";
import { useQuery } from "@tanstack/react-query";
import { useSession } from "./session";
import { read } from "./transport";

async function readPublicOverview(signal: AbortSignal) {
  const response = await fetch("overview.json", {
    signal: AbortSignal.any([signal, AbortSignal.timeout(15_000)]),
  }).catch((error) => Promise.reject(ConnectError.from(error)));
  if (response.status >= 500) throw new ConnectError(`HTTP ${response.status}`);
  if (!response.ok) return null;
  return fromJson(OverviewResponseSchema, await response.json(), { ignoreUnknownFields: true });
}

/** The cluster's overview. Without a session it is /overview.json, which may be `refused`. */
export function useOverview() {
  const visitor = !useSession();
  const { data, error, dataUpdatedAt, refetch, isFetched } = useQuery({
    queryKey: ["overview", visitor],
    queryFn: ({ signal }) =>
      visitor ? readPublicOverview(signal) : read(Overview.method.look, {}, { signal }),
    refetchInterval: ({ state }) => (state.data === null ? false : 3000),
    refetchOnMount: false,
    retryOnMount: false,
  });
  return {
    data: data ?? undefined,
    refused: data === null,
    error,
    dataUpdatedAt,
    refetch,
    isFetched,
  };
}
