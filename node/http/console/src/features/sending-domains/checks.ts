import { Domains } from "@proto/domains_pb";
import { useMayCall, useRead } from "@/api";

const { domainCheck } = Domains.method;

/** Checks ask other servers: they may be slow, and are not polled. */
export const DNS_CHECK = { every: false, timeoutMs: 90_000 } as const;

/** The readiness check of hosted domains, which are in A-labels. */
export function useReadiness(domains: string[]) {
  const enabled = useMayCall(domainCheck) && domains.length > 0;
  return useRead(domainCheck, { domains, readinessOnly: true }, { ...DNS_CHECK, enabled });
}
