import { create } from "@bufbuild/protobuf";
import { type Webhook, WebhookSettingsSchema, Webhooks } from "@proto/webhook_pb";
import { Plus } from "lucide-react";
import { change } from "@/api";
import { STREAM, USER } from "@/features/choices";
import { holdfast } from "@/lib";
import { Action, Copyable, type Fields, Notice, REASON, type Values } from "@/ui";

const { webhookAdd, webhookUpdate } = Webhooks.method;

export const FORMATS: Record<string, string> = {
  standard: "Standard Webhooks",
  mailgun: "Mailgun",
  listmonk: "listmonk",
};

/** As in node/objects/webhook_checks.cc. */
const EVENT_TYPES = {
  accepted: "Accepted",
  delivered: "Delivered",
  deferred: "Deferred",
  bounced: "Bounced",
  expired: "Expired",
  suppressed: "Suppressed",
  removed: "Removed",
  held: "Held",
  released: "Released",
  complained: "Complained",
  unsubscribed: "Unsubscribed",
  unclassified: "Unclassified report",
  missing: "Missing events",
  action_began: "Action began",
  action_ended: "Action ended",
  unreported: "Unreported failure",
  evicted: "Evicted copy",
  digest: "Digest",
  opened: "Opened",
  clicked: "Clicked",
};

export const LISTMONK_SECRET = {
  label: "listmonk API user",
  type: "password",
  placeholder: "USER:TOKEN",
  autoComplete: "new-password",
  required: true,
} as const;

export function NewSecret({ secret }: { secret: string }) {
  return (
    <>
      <Notice tone="well" title="Copy the signing secret now.">
        It cannot be shown again.
      </Notice>
      <Copyable label="Copy the secret">{secret}</Copyable>
    </>
  );
}

function fieldsOf(settings = create(WebhookSettingsSchema)) {
  return {
    url: {
      label: "URL",
      type: "url",
      required: true,
      initial: settings.url,
      hint: "For Basic authentication: https://USER:PASSWORD@HOST/PATH",
    },
    allow_http: {
      label: "Allow unencrypted HTTP to other machines",
      type: "checkbox",
      initial: settings.allowHttp,
      when: ({ url }) => String(url).startsWith("http:"),
    },
    types: {
      label: "Events",
      type: "multiple",
      options: EVENT_TYPES,
      initial: settings.types,
      hint: "With none selected, it gets all but the last five.",
    },
    user: { ...USER, initial: settings.user, placeholder: "All", half: true },
    stream: { ...STREAM, initial: settings.stream, placeholder: "All", half: true },
  } satisfies Fields;
}

/** The keys are the names of the fields in WebhookSettings. */
type Typed = Values<ReturnType<typeof fieldsOf>>;

function settingsOf({ url, allow_http, types, user, stream }: Typed) {
  return { url, allowHttp: allow_http, types, user, stream };
}

function optionsOf({ allow_http, types, user, stream }: Typed) {
  return { "allow-http": allow_http, types: types.join(), user, stream };
}

export function AddWebhook() {
  return (
    <Action
      label="Add webhook"
      kind="primary"
      icon={Plus}
      method={webhookAdd}
      fields={{
        name: { label: "Name", required: true, maxLength: 64, half: true },
        format: { label: "Format", options: FORMATS, half: true },
        secret: { ...LISTMONK_SECRET, when: ({ format }) => format === "listmonk" },
        ...fieldsOf(),
      }}
      command={({ name, format, ...typed }) =>
        holdfast("webhook add", [name || "NAME", typed.url || "URL"], {
          format,
          ...optionsOf(typed),
        })
      }
      run={async ({ name, format, secret, ...typed }) => {
        const added = await change(webhookAdd, {
          name,
          secret,
          settings: { ...settingsOf(typed), format },
        });
        return added.secret ? <NewSecret secret={added.secret} /> : `Added ${name}.`;
      }}
    />
  );
}

export function EditWebhook({ webhook: { name, settings } }: { webhook: Webhook }) {
  const specs = fieldsOf(settings);
  const changed = (typed: Typed) =>
    (Object.keys(specs) as (keyof Typed)[]).filter(
      (key) => String(typed[key]) !== String(specs[key].initial),
    );

  function command({ reason, ...typed }: Typed & { reason: string }) {
    // A list passes an empty value on.
    const option = (key: keyof Typed, value = String(typed[key])) =>
      changed(typed).includes(key) && [value];
    return holdfast("webhook change", [name], {
      url: option("url"),
      types: option("types", optionsOf(typed).types || "all"),
      user: option("user"),
      stream: option("stream"),
      [typed.allow_http ? "allow-http" : "require-https"]: Boolean(option("allow_http")),
      reason,
    });
  }
  return (
    <Action
      label="Edit"
      title={`Edit ${name}`}
      submit="Save"
      method={webhookUpdate}
      fields={{ ...specs, reason: REASON }}
      command={command}
      run={async ({ reason, ...typed }) => {
        const fields = changed(typed);
        if (fields.length === 0) return "Nothing was changed.";
        await change(webhookUpdate, { name, fields, settings: settingsOf(typed), reason });
        return `Changed ${name}.`;
      }}
    />
  );
}
