import { type Webhook, Webhooks } from "@proto/webhook_pb";
import { Webhook as WebhookIcon } from "lucide-react";
import { useRead } from "@/api";
import { count, href, label, to, useParams } from "@/lib";
import {
  Age,
  Badge,
  type Column,
  Empty,
  Facts,
  Loaded,
  NodeLink,
  Notice,
  Page,
  Panel,
  SenderLink,
  Table,
  Text,
  TextLink,
  Time,
  type Tone,
} from "@/ui";
import { SetAside } from "./SetAside";
import { WebhookActions } from "./WebhookActions";
import { AddWebhook, FORMATS } from "./WebhookSettings";

const TONES: Record<string, Tone> = { active: "well", failing: "trouble", paused: "attention" };

const stateBadge = ({ state }: Webhook) => <Badge tone={TONES[state]}>{label(state)}</Badge>;
const eventsOf = ({ settings }: Webhook) => settings?.types.join(", ") || "All";

const COLUMNS: Column<Webhook>[] = [
  { title: "Name", cell: ({ name }) => <TextLink href={to.webhook(name)}>{name}</TextLink> },
  { title: "State", cell: stateBadge },
  { title: "URL", kind: "grow", cell: ({ settings }) => settings?.url },
  { title: "Events", kind: "grow", optional: true, cell: eventsOf },
  { title: "Sent", kind: "number", cell: ({ eventsSent }) => eventsSent },
  { title: "Last success", optional: true, cell: ({ lastSuccess }) => <Age at={lastSuccess} /> },
];

function WebhookPanel({ webhook }: { webhook: Webhook }) {
  const { settings, problem, failingSince, previousSecretUntil, nodeId } = webhook;
  return (
    <Panel
      title={
        <span className="row">
          {webhook.name} {stateBadge(webhook)}
        </span>
      }
      close={href("webhooks")}
    >
      {problem && (
        <Notice tone={TONES[webhook.state]}>
          <Text>{problem}</Text>
        </Notice>
      )}
      <SetAside webhook={webhook} />
      <WebhookActions webhook={webhook} />
      <Facts
        items={{
          URL: settings?.url,
          Changes: <a href={href("audit", { object: webhook.name })}>Show who changed it</a>,
          Format: FORMATS[settings?.format || "standard"],
          Events: eventsOf(webhook),
          User: settings?.user ? <SenderLink name={settings.user} /> : "All",
          Stream: settings?.stream || "All",
          Authentication: webhook.basicAuth && "Basic",
          "Certificate authority": settings?.authority && "Its own",
          "Concurrent requests": settings?.connectionsMax || undefined,
          "Events sent": count(webhook.eventsSent),
          "Last success": <Age at={webhook.lastSuccess} />,
          "Failing since": failingSince && <Time at={failingSince} full />,
          "Old secret signs until": previousSecretUntil && <Time at={previousSecretUntil} full />,
          "Sent by": nodeId > 0n && <NodeLink id={nodeId} />,
        }}
      />
    </Panel>
  );
}

export default function WebhooksPage() {
  const { name } = useParams();
  const list = useRead(Webhooks.method.webhookList, {});
  const open = list.data?.webhooks.find((webhook) => webhook.name === name);
  return (
    <Page
      title="Webhooks"
      description="Mail events that are posted to your applications."
      actions={<AddWebhook />}
      panel={open && <WebhookPanel webhook={open} />}
    >
      {name && list.data && !open && (
        <Notice>
          There is no webhook <Text>{name}</Text>.
        </Notice>
      )}
      <Loaded query={list}>
        {({ webhooks }) => (
          <Table
            label="Webhooks"
            columns={COLUMNS}
            rows={webhooks}
            rowKey={(row) => row.name}
            rowHref={(row) => to.webhook(row.name)}
            selected={name}
            empty={
              <Empty icon={WebhookIcon} title="No webhooks yet">
                Add one to tell an application about deliveries, bounces and complaints.
              </Empty>
            }
          />
        )}
      </Loaded>
    </Page>
  );
}
