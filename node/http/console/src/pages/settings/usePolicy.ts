import { Admin } from "@proto/admin_pb";
import { useMemo } from "react";
import { useRead } from "@/api";
import { readSettings } from "@/features/policy/syntax";

/** The current policy. */
export function usePolicy() {
  const { data: shown, error, dataUpdatedAt, refetch } = useRead(Admin.method.policyShow, {});
  const data = useMemo(
    () =>
      shown && {
        text: shown.policyText,
        version: shown.version?.version ?? 0n,
        settings: readSettings(shown.policyText),
      },
    [shown],
  );
  return { data, error, dataUpdatedAt, refetch };
}
