import { Domains } from "@proto/domains_pb";
import { RefreshCw } from "lucide-react";
import { useMayCall } from "@/api";
import { useReadiness } from "@/features/sending-domains/checks";
import { Findings } from "@/features/sending-domains/Findings";
import { Age, Button, Card, Loaded } from "@/ui";

const { domainCheck } = Domains.method;

/** `domain` is in A-labels. */
export function Readiness({ domain }: { domain: string }) {
  return (
    <Loaded query={useReadiness([domain])}>
      {({ domains }) => <Findings findings={domains[0]?.findings ?? []} />}
    </Loaded>
  );
}

export function ReadinessCard({ domain }: { domain: string }) {
  const check = useReadiness([domain]);
  const busy = check.isFetching;
  return (
    useMayCall(domainCheck) && (
      <Card
        title="Readiness"
        note={check.data && <Age at={check.dataUpdatedAt} />}
        actions={
          <Button icon={RefreshCw} aria-disabled={busy} onClick={() => busy || check.refetch()}>
            {busy ? "Checking…" : "Check again"}
          </Button>
        }
      >
        <Readiness domain={domain} />
      </Card>
    )
  );
}
