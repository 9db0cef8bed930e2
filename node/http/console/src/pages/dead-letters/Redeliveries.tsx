import { Kept, type RedeliveryJob } from "@proto/kept_pb";
import { useRead } from "@/api";
import { runJob, useMayRedeliverAny } from "@/features/dead-letters/calls";
import { holdfast, href } from "@/lib";
import { Action, Badge, Card, type Column, CountLink, Empty, Loaded, Table, Time } from "@/ui";

function JobBadge({ done, waiting, failed }: RedeliveryJob) {
  if (!done) return <Badge tone="attention">Unfinished</Badge>;
  if (waiting) return <Badge tone="info">Delivering</Badge>;
  return failed ? <Badge tone="trouble">Some failed</Badge> : <Badge tone="well">Done</Badge>;
}

function describe({ selection, to }: RedeliveryJob): string {
  const { recipient, domains = [], primary, sender, user, queueIds = [] } = selection ?? {};
  const parts = [
    recipient,
    ...domains,
    primary,
    sender && `from ${sender}`,
    user && `of ${user}`,
    ...queueIds,
  ];
  return (parts.filter(Boolean).join(", ") || "All domains") + (to && `, redirected to ${to}`);
}

const COLUMNS: Column<RedeliveryJob>[] = [
  { title: "Begun", cell: (job) => <Time at={job.begun} /> },
  { title: "State", cell: (job) => <JobBadge {...job} /> },
  { title: "Mail", kind: "grow", cell: describe },
  { title: "By", optional: true, cell: (job) => job.actor },
  { title: "Reason", kind: "grow", optional: true, cell: (job) => job.reason },
  { title: "Waiting", kind: "number", cell: (job) => job.waiting },
  { title: "Delivered", kind: "number", cell: (job) => job.delivered },
  {
    title: "Failed",
    kind: "number",
    cell: ({ job, failed }) => <CountLink value={failed} href={href("dead-letters", { job })} />,
  },
  { title: "Not sent", kind: "number", cell: (job) => job.skipped + job.suppressed + job.removed },
  {
    title: "Actions",
    kind: "actions",
    cell: ({ job, done }) =>
      !done && (
        <Action
          label="Continue"
          title="Continue the redelivery"
          method={Kept.method.redeliverStep}
          command={() => holdfast("redeliver", [], { resume: job })}
          run={(_, task) => runJob(job, task)}
        >
          The rest of its mail is queued. A job queues no message twice.
        </Action>
      ),
  },
];

export function Redeliveries() {
  const unrestricted = useMayRedeliverAny();
  const query = useRead(Kept.method.redeliverList, {});
  return (
    <Card>
      <Loaded query={query}>
        {({ jobs }) => (
          <Table
            label="Redeliveries"
            rows={jobs}
            columns={COLUMNS.filter(({ kind }) => unrestricted || kind !== "actions")}
            rowKey={({ job }) => job}
            empty={
              <Empty title="No redeliveries yet">Choose Redeliver beside a dead letter.</Empty>
            }
          />
        )}
      </Loaded>
    </Card>
  );
}
