import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type Webhook, Webhooks } from "@proto/webhook_pb";
import { change } from "@/api";
import { DURATION_PATTERN, holdfast, href, label, navigate, parseDuration } from "@/lib";
import { Action, REASON } from "@/ui";
import { EditWebhook, LISTMONK_SECRET, NewSecret } from "./WebhookSettings";

const { webhookChange, webhookUpdate } = Webhooks.method;

function RotateSecret({ webhook: { name, settings } }: { webhook: Webhook }) {
  const format = settings?.format || "standard";
  return (
    <Action
      label="Rotate secret"
      title={`Rotate the secret of ${name}`}
      method={webhookUpdate}
      fields={{
        keep: {
          label: "The old secret also signs for",
          errorsOf: ["keepOldSeconds"],
          options: { "1d": "One day", "7d": "One week", "": "No time" },
          when: () => format === "standard",
        },
        secret: { ...LISTMONK_SECRET, when: () => format === "listmonk" },
        reason: REASON,
      }}
      command={({ keep, reason }) =>
        holdfast("webhook rotate", [name], {
          "keep-old": keep,
          "secret-stdin": format === "listmonk",
          reason,
        })
      }
      run={async ({ keep, secret, reason }) => {
        const keepOldSeconds = BigInt(keep ? parseDuration(keep) : 0);
        const rotated = await change(webhookUpdate, {
          name,
          fields: ["secret"],
          secret,
          keepOldSeconds,
          reason,
        });
        return rotated.secret ? <NewSecret secret={rotated.secret} /> : "The secret is replaced.";
      }}
    />
  );
}

export function WebhookActions({ webhook }: { webhook: Webhook }) {
  const { name } = webhook;
  type Typed = { reason: string; since?: string };
  const common = (action: string, done: string) => ({
    label: label(action),
    title: `${label(action)} ${name}`,
    method: webhookChange,
    fields: { reason: REASON },
    command: (options: Typed) => holdfast(`webhook ${action}`, [name], options),
    run: async ({ reason, since }: Typed) => {
      const from = since ? timestampFromMs(Date.now() - 1000 * parseDuration(since)) : undefined;
      await change(webhookChange, { name, action, reason, since: from });
      if (action === "remove") navigate(href("webhooks"));
      return `${done} ${name}.`;
    },
  });
  return (
    <div className="row">
      {webhook.state === "paused" ? (
        <Action kind="primary" {...common("resume", "Resumed")}>
          It continues after the last acknowledged event.
        </Action>
      ) : (
        <Action {...common("pause", "Paused")}>
          Events wait for as long as the history keeps them.
        </Action>
      )}
      <Action
        {...common("replay", "Sending events again to")}
        fields={{
          since: {
            label: "Events of the last",
            initial: "1h",
            pattern: DURATION_PATTERN,
            required: true,
            hint: "Such as 30m, 12h or 2d.",
          },
          reason: REASON,
        }}
      >
        The receiver also gets events that it has already acknowledged.
      </Action>
      <EditWebhook webhook={webhook} />
      <RotateSecret webhook={webhook} />
      <Action kind="danger" danger {...common("remove", "Removed")}>
        The receiver gets no more events, and the secret is deleted.
      </Action>
    </div>
  );
}
