import type { ClusterNode, NodeListener } from "@proto/admin_pb";

type Listener = Pick<NodeListener, "submission" | "ip" | "port" | "tls" | "proxied" | "local">;
type Member = Pick<ClusterNode, "hostname" | "storeOnly"> & { listeners: Listener[] };

export interface Endpoint extends Listener {
  hostname: string;
}

/**
 * The listeners with a role, once for each node and port. Those on loopback are left out if there
 * are others, and so is port 25 for submission, which many networks block.
 */
export function endpointsOf(nodes: readonly Member[], role: "submission" | "mx"): Endpoint[] {
  let all = nodes
    .filter(({ storeOnly }) => !storeOnly)
    .flatMap(({ hostname, listeners }) => listeners.map((one) => ({ ...one, hostname })))
    .filter(({ submission }) => submission === (role === "submission"));
  const prefer = (test: (one: Endpoint) => boolean) => {
    if (all.some(test)) all = all.filter(test);
  };
  prefer(({ local }) => !local);
  if (role === "submission") prefer(({ port }) => port !== 25);
  return [...new Map(all.map((one) => [`${one.hostname} ${one.port}`, one])).values()];
}
