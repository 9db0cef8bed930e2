import type { ClusterNode, NodeListener } from "@proto/admin_pb";

type Listener = Pick<NodeListener, "submission" | "ip" | "port" | "tls" | "proxied" | "local">;
type Member = Pick<ClusterNode, "hostname" | "storeOnly"> & { listeners: Listener[] };

export interface Endpoint extends Listener {
  hostname: string;
}

/**
 * The listeners for submission, once for each node and port. Those on loopback are left out if
 * there are others, and so is port 25, which many networks block.
 */
export function endpointsOf(nodes: readonly Member[]): Endpoint[] {
  let all = nodes
    .filter(({ storeOnly }) => !storeOnly)
    .flatMap(({ hostname, listeners }) => listeners.map((one) => ({ ...one, hostname })))
    .filter(({ submission }) => submission);
  const prefer = (test: (one: Endpoint) => boolean) => {
    if (all.some(test)) all = all.filter(test);
  };
  prefer(({ local }) => !local);
  prefer(({ port }) => port !== 25);
  return [...new Map(all.map((one) => [`${one.hostname} ${one.port}`, one])).values()];
}

/** The ports that all these nodes have in common, under a name that leads to all of them. */
export function sharedEndpoints(all: Endpoint[], hostname: string): Endpoint[] {
  const hosts = new Set(all.map((one) => one.hostname));
  const isCommon = ({ port, tls }: Endpoint) =>
    all.filter((one) => one.port === port && one.tls === tls && !one.local).length === hosts.size;
  return [...new Map(all.filter(isCommon).map((one) => [one.port, { ...one, hostname }])).values()];
}
