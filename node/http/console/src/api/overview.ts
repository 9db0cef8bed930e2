import { fromJson } from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";
import { Overview, OverviewResponseSchema } from "@proto/overview_pb";
import { useQuery } from "@tanstack/react-query";
import { useSession } from "./session";
import { queryClient, read } from "./transport";

async function readPublicOverview(signal: AbortSignal) {
  const response = await fetch("overview.json", {
    signal: AbortSignal.any([signal, AbortSignal.timeout(15_000)]),
  }).catch((error) => Promise.reject(ConnectError.from(error)));
  if (response.status >= 500) throw new ConnectError(`HTTP ${response.status}`);
  if (!response.ok) return null;
  return fromJson(OverviewResponseSchema, await response.json(), { ignoreUnknownFields: true });
}

const overviewQuery = (visitor: boolean) => ({
  queryKey: ["overview", visitor],
  queryFn: ({ signal }: { signal: AbortSignal }) =>
    visitor ? readPublicOverview(signal) : read(Overview.method.look, {}, { signal }),
});

/** The cluster's overview. Without a session it is /overview.json, which may be `refused`. */
export function useOverview() {
  const { data, error, dataUpdatedAt, refetch, isFetched } = useQuery({
    ...overviewQuery(!useSession()),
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

/** By node ID, without address literals. It follows the frame's overview, and makes no call. */
export function useHostNames(): Record<string, string> {
  const { data = {} } = useQuery(
    {
      ...overviewQuery(!useSession()),
      enabled: false,
      select: (overview) =>
        Object.fromEntries(
          (overview?.nodes ?? [])
            .filter(({ hostname }) => /^[^[]/.test(hostname))
            .map(({ nodeId, hostname }) => [String(nodeId), hostname]),
        ),
    },
    queryClient,
  );
  return data;
}

/** Names a node by its host name, or as "node 5" if it has none or has left the cluster. */
export function useNodeName(): (id: number | bigint | string) => string {
  const names = useHostNames();
  return (id) => {
    const name = names[String(id)];
    if (!name) return `node ${id}`;
    return Object.values(names).filter((one) => one === name).length > 1
      ? `node ${id} (${name})`
      : name;
  };
}
