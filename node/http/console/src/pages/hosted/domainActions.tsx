import { Hosted, type HostedDomain, type HostedDomainState } from "@proto/hosted_pb";
import { Pencil, Plus, Trash2 } from "lucide-react";
import { change } from "@/api";
import { holdfast, href, navigate, plural } from "@/lib";
import { Action, Notice, REASON, Text } from "@/ui";

const { hostedAdd, hostedRemove } = Hosted.method;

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
          hint: "The server with the mailboxes. Without brackets, the name's MX hosts are used.",
        },
        profile: {
          label: "Profile",
          half: true,
          initial: settings?.profile ?? "backup",
          hint: "backup verifies recipients at the primary, default does not.",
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
        holdfast("hosted add", [domain], { ...options, force: replace })
      }
      run={async ({ reason, ...domain }) => {
        const { notes } = await change(hostedAdd, { domain, replace, reason });
        const done = `${replace ? "Saved" : "Added"} ${domain.domain}.`;
        return notes.length === 0 ? (
          done
        ) : (
          <Notice tone="attention" title={<Text>{done}</Text>}>
            <Text>{notes.join(" ")}</Text>
          </Notice>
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
        force: { label: "Remove it even if mail is queued", type: "checkbox" },
      }}
      command={({ reason, force }) => holdfast("hosted remove", [domain], { reason, force })}
      run={async ({ reason, force }) => {
        await change(hostedRemove, { domains: [domain], reason, force });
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
