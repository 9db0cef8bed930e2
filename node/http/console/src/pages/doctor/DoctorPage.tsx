import { Doctor } from "@proto/doctor_pb";
import { useQuery } from "@tanstack/react-query";
import { Stethoscope } from "lucide-react";
import { type SyntheticEvent, useState } from "react";
import { read, useOverview } from "@/api";
import { Concerns } from "@/features/overview/Concerns";
import { CLUSTER_TABS } from "@/features/tabs";
import { Age, Button, Card, Empty, ErrorNotice, Notice, Page, Tabs } from "@/ui";
import { Report } from "./Report";

/** What the nodes have found by themselves, or in anybody's last run. */
function KnownProblems() {
  const { data } = useOverview();
  const concerns = data?.concerns.filter(({ check }) => check) ?? [];
  if (concerns.length > 0)
    return (
      <Card title="Found by earlier checks">
        <Concerns concerns={concerns} />
      </Card>
    );
  return (
    <Card>
      <Empty title="Run the checks for a full report" icon={Stethoscope}>
        They look up DNS records and open connections, but send no mail. With a domain, each node
        also connects to that domain's mail server.
      </Empty>
    </Card>
  );
}

export default function DoctorPage() {
  const [destination, setDestination] = useState("");
  // It connects to other hosts, so it runs only on a click.
  const { data, error, isFetching, dataUpdatedAt, refetch } = useQuery({
    queryKey: ["doctor"],
    queryFn: () =>
      read(Doctor.method.diagnose, { destination: destination.trim() }, { timeoutMs: 120_000 }),
    enabled: false,
    gcTime: 3_600_000,
  });
  const run = (event: SyntheticEvent) => {
    event.preventDefault();
    void refetch({ cancelRefetch: false });
  };
  return (
    <Page
      title="Doctor"
      description={
        <>
          Checks nodes, ports, certificates, DNS records and backups.{" "}
          {data && (
            <>
              Last run <Age at={dataUpdatedAt} />.
            </>
          )}
        </>
      }
      actions={
        <form className="row" onSubmit={run}>
          <input
            aria-label="Domain to connect to"
            placeholder="Test domain (optional)"
            spellCheck={false}
            value={destination}
            onChange={({ target }) => setDestination(target.value)}
          />
          <Button
            type="submit"
            kind="primary"
            icon={Stethoscope}
            method={Doctor.method.diagnose}
            aria-disabled={isFetching}
          >
            Run checks
          </Button>
        </form>
      }
    >
      <Tabs tabs={CLUSTER_TABS} />
      {isFetching ? (
        <Notice>The checks are running. This can take a minute.</Notice>
      ) : (
        <ErrorNotice error={error} />
      )}
      {data ? <Report findings={data.findings} /> : <KnownProblems />}
    </Page>
  );
}
