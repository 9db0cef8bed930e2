import { Admin } from "@proto/admin_pb";
import type { ReactNode } from "react";
import { useNodeName, useRead } from "@/api";
import { href } from "@/lib";
import { Loaded, Notice } from "@/ui";
import { type Endpoint, endpointsOf } from "./endpoints";

interface Props {
  use: "submission" | "mx";
  children: (endpoints: Endpoint[]) => ReactNode;
}

/** Loads the cluster's listeners for a use, and says what keeps clients from reaching them. */
export function Listeners({ use, children }: Props) {
  const nameOf = useNodeName();
  // In a new tab, because the dialog may hold a password that is shown only once.
  const setUp = (
    <a className="button" target="_blank" rel="noopener" href={href("settings", { tab: "ports" })}>
      Show ports
    </a>
  );
  return (
    <Loaded query={useRead(Admin.method.clusterStatus, {}, { every: 30_000 })}>
      {({ nodes }) => {
        const all = endpointsOf(nodes, use);
        const unheard = nodes.filter(({ version }) => !version).map(({ nodeId }) => nodeId);
        const obstacle = obstacleOf(all, use);
        return (
          <>
            {all.length > 0 && children(all)}
            {obstacle && (
              <Notice tone="attention" actions={setUp}>
                {obstacle}
              </Notice>
            )}
            {all.some(({ proxied }) => proxied) && (
              <Notice>
                A load balancer is in front of the nodes. Use its name and port instead.
              </Notice>
            )}
            {unheard.length > 0 && (
              <Notice>
                Not listed, because it is unreachable: {unheard.map(nameOf).join(", ")}.
              </Notice>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

function obstacleOf(all: Endpoint[], use: Props["use"]) {
  if (all.length === 0)
    return `No node has a port for ${use === "mx" ? "mail from the Internet" : "users"}.`;
  if (all.every(({ local }) => local))
    return "The nodes listen only on loopback, so other machines cannot connect.";
  const misses25 = use === "mx" && !all.some(({ port, proxied }) => port === 25 || proxied);
  return misses25 && "No node listens on port 25. Forward that port to them.";
}
