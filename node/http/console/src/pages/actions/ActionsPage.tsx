import { type AutomaticAction, Pauses } from "@proto/pauses_pb";
import { CircleCheck } from "lucide-react";
import { useRead } from "@/api";
import { RemedyButton } from "@/features/actions/RemedyButton";
import { partsOf } from "@/features/actions/remedy";
import { OperatorPauses } from "@/features/destinations/pauses";
import { CLUSTER_TABS } from "@/features/tabs";
import { href, label, to } from "@/lib";
import { Age, Badge, Card, type Column, Empty, Loaded, Page, Table, Tabs, Text, Time } from "@/ui";

function routeOf({ remedy }: AutomaticAction): string {
  const { verb, operand, options } = partsOf(remedy);
  if (verb === "user resume") return to.sender(operand);
  if (verb === "mailing resume") return to.mailing(operand);
  if (options.source) return href("pools");
  return to.queue({ destination: operand === "*" ? "" : operand, ...options });
}

const COLUMNS: Column<AutomaticAction>[] = [
  {
    title: "Action",
    cell: ({ kind }) => (
      <Badge tone={kind.endsWith("_pause") ? "attention" : "trouble"}>{label(kind)}</Badge>
    ),
  },
  {
    title: "Target and evidence",
    kind: "wrap",
    cell: (action) => (
      <>
        <a href={routeOf(action)}>
          <Text>{action.subject}</Text>
        </a>
        <p className="soft">
          <Text>{action.evidence}</Text>
        </p>
      </>
    ),
  },
  { title: "Since", kind: "number", cell: (action) => <Time at={action.since} /> },
  {
    title: "Next trial",
    kind: "number",
    optional: true,
    cell: (action) => <Age at={action.nextTrial} />,
  },
  {
    title: "Undo",
    kind: "actions",
    cell: ({ remedy, subject }) => <RemedyButton remedy={remedy} subject={subject} />,
  },
];

export default function ActionsPage() {
  const query = useRead(Pauses.method.actionList, {});
  return (
    <Page
      title="Automatic actions"
      description="What the cluster has paused by itself, and why. A pause with a trial ends when a message gets through."
    >
      <Tabs tabs={CLUSTER_TABS} />
      <Card title="In force">
        <Loaded query={query}>
          {({ actions }) => (
            <Table
              label="Automatic actions"
              rows={actions}
              columns={COLUMNS}
              rowKey={({ kind, subject }) => `${kind} ${subject}`}
              empty={
                <Empty icon={CircleCheck} title="No automatic action is in force">
                  One appears here when a receiver blocks your mail, a route fails, or a user
                  exceeds its limits.
                </Empty>
              }
            />
          )}
        </Loaded>
      </Card>
      <OperatorPauses />
    </Page>
  );
}
