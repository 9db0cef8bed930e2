import { Admin } from "@proto/admin_pb";
import type { ReactNode } from "react";
import { useNodeName, useRead } from "@/api";
import { href } from "@/lib";
import { Loaded, Notice } from "@/ui";
import { type Endpoint, endpointsOf } from "./endpoints";

interface Props {
  children: (endpoints: Endpoint[]) => ReactNode;
}

/** Loads the cluster's listeners for submission, and says what keeps clients from reaching them. */
export function Listeners({ children }: Props) {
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
        const all = endpointsOf(nodes);
        const unheard = nodes.filter(({ version }) => !version).map(({ nodeId }) => nodeId);
        const obstacle = obstacleOf(all);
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

function obstacleOf(all: Endpoint[]) {
  if (all.length === 0) return "No node has a port for users.";
  const isLocal = all.every(({ local }) => local);
  return isLocal && "The nodes listen only on loopback, so other machines cannot connect.";
}
