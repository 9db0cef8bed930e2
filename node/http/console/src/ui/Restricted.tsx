import type { DescMethod } from "@bufbuild/protobuf";
import { Lock } from "lucide-react";
import type { ReactNode } from "react";
import { requiredRole, roleName, useMayCall } from "@/api";
import { Card, Empty } from "./layout";

/** Its children for roles that may call `method`. The others learn which role they need. */
export function Restricted({ method, children }: { method: DescMethod; children?: ReactNode }) {
  if (useMayCall(method)) return children;
  return (
    <Card>
      <Empty title={`This needs the role ${roleName(requiredRole(method))}`} icon={Lock}>
        An operator can change your role under Administrators.
      </Empty>
    </Card>
  );
}
