import { Hosted, type HostedDomain, type HostedDomainState } from "@proto/hosted_pb";
import { Pencil, Plus, Trash2 } from "lucide-react";
import { change, useRead } from "@/api";
import { PROFILE } from "@/features/choices";
import { Findings } from "@/features/lists/Findings";
import { holdfast, href, navigate, plural } from "@/lib";
import { Action, Loaded, Notice, REASON, Text } from "@/ui";
import { Readiness } from "./Readiness";

const { hostedAdd, hostedRemove, hostedShow } = Hosted.method;

function Added({ name, notes }: { name: string; notes: string[] }) {
  // DNS needs the name as the node has stored it.
  const stored = useRead(hostedShow, { domain: name }, { every: false });
  return (
    <>
      <Notice title={<Text>{`Added ${name}.`}</Text>}>
        <a href={href("hosted", { domain: name, tab: "recipients" })}>Upload its recipients</a>{" "}
        before you publish its MX records.
      </Notice>
      <Findings lines={notes} />
      <Loaded query={stored}>
        {({ state }) => <Readiness domain={state?.settings?.domain ?? name} />}
      </Loaded>
    </>
  );
}

/** Without `settings`, it adds a domain. */
export function EditDomain({ settings }: { settings?: HostedDomain }) {
  const replace = Boolean(settings);
  return (
    <Action
      label={replace ? "Edit" : "Add domain"}
      title={settings ? `Edit ${settings.domain}` : "Add a hosted domain"}
      submit={replace ? "Save" : "Add"}
      kind={replace ? undefined : "primary"}
      icon={replace ? Pencil : Plus}
      method={hostedAdd}
      fields={{
        domain: {
          label: "Domain",
          required: true,
          placeholder: "example.com",
          initial: settings?.domain,
          readOnly: replace,
        },
        primary: {
          label: "Primary",
          required: true,
          placeholder: "[mail.example.com]:25",
          initial: settings?.primary,
          hint: "The server with the mailboxes. Without brackets, the name's MX hosts are used. Enter none for a domain with only aliases.",
        },
        profile: {
          ...PROFILE,
          half: true,
          initial: settings?.profile ?? "backup",
          hint: "Both built-in profiles ask the primary about recipients; default only until there is a list.",
        },
        contact: {
          label: "Contact",
          half: true,
          initial: settings?.contact,
          inputMode: "email",
          hint: "Notified of outages; in another domain.",
        },
        reason: REASON,
      }}
      command={({ domain, ...options }) =>
        holdfast("hosted add", [domain], {
          ...options,
          // The command keeps a contact unless it names an empty one.
          contact: settings?.contact ? [options.contact ?? ""] : options.contact,
          force: replace,
        })
      }
      overrides={{ replace: "Replace its settings" }}
      run={async ({ reason, ...domain }, { overrides }) => {
        const { notes, added } = await change(hostedAdd, { domain, replace, reason, ...overrides });
        if (added) return <Added name={domain.domain} notes={notes} />;
        return notes.length > 0 ? (
          <Findings title="Saved." lines={notes} />
        ) : (
          `Saved ${domain.domain}.`
        );
      }}
    />
  );
}

export function RemoveDomain({ domain, state }: { domain: string; state: HostedDomainState }) {
  return (
    <Action
      label="Remove"
      title={`Remove ${domain}`}
      kind="danger"
      danger
      icon={Trash2}
      method={hostedRemove}
      confirm={domain}
      fields={{
        reason: REASON,
      }}
      overrides={{ force: "Remove it with queued mail" }}
      command={(values) => holdfast("hosted remove", [domain], values)}
      run={async ({ reason }, { overrides }) => {
        await change(hostedRemove, { domains: [domain], reason, ...overrides });
        navigate(href("hosted"));
        return `Removed ${domain}.`;
      }}
    >
      Mail for it will be refused, so remove this cluster from its MX records first. Its{" "}
      {plural(state.recipients, "recipient")} and {plural(state.aliases, "alias", "aliases")} are
      deleted.
    </Action>
  );
}
