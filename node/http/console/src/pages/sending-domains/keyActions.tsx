import { Dkim, type DkimKey } from "@proto/dkim_pb";
import { Plus } from "lucide-react";
import { change } from "@/api";
import { holdfast, navigate, to } from "@/lib";
import { Action, REASON, Time } from "@/ui";

const { dkimAdd, dkimRotate, dkimRemove } = Dkim.method;

export function AddKey({ domain }: { domain?: string }) {
  return (
    <Action
      label={domain ? "Add key" : "Add domain"}
      submit="Create key"
      kind={domain ? undefined : "primary"}
      icon={Plus}
      method={dkimAdd}
      fields={{
        domain: {
          label: "Domain",
          required: true,
          initial: domain,
          hint: "Of the From addresses.",
        },
        selector: { label: "Selector", placeholder: "Automatic", half: true },
        algorithm: {
          label: "Algorithm",
          errorsOf: ["ed25519", "bits"],
          options: { rsa: "RSA, 2048 bits", ed25519: "Ed25519, in addition to RSA" },
          half: true,
        },
        cnameZone: {
          label: "Delegate to zone",
          hint: "Optional: a zone of yours that holds the keys, so that a customer publishes two CNAME records only once.",
        },
        reason: REASON,
      }}
      command={({ domain, cnameZone, algorithm, ...rest }) =>
        holdfast("dkim add", [domain || "DOMAIN"], {
          cname: cnameZone,
          ed25519: algorithm === "ed25519",
          ...rest,
        })
      }
      run={async ({ algorithm, ...values }) => {
        const { key } = await change(dkimAdd, { ...values, ed25519: algorithm === "ed25519" });
        navigate(to.sendingDomain(key?.domain ?? values.domain));
        return "Created the key. Publish its DNS record.";
      }}
    >
      The new DKIM key starts signing once its DNS record is published.
    </Action>
  );
}

export function RotateKeys({ domain }: { domain: string }) {
  return (
    <Action
      label="Rotate"
      title={`Rotate the keys of ${domain}`}
      method={dkimRotate}
      fields={{ reason: REASON }}
      command={(values) => holdfast("dkim rotate", [domain], values)}
      run={async ({ reason }) => {
        const { keys, skipped } = await change(dkimRotate, { domain, reason });
        if (keys.length === 0) throw new Error(skipped.join("; ") || "No key was created.");
        return "Created a new key. Publish its DNS record.";
      }}
    >
      The present key signs until the record of the new one is published.
    </Action>
  );
}

export function RemoveKey({ of: { domain, selector, state, neededUntil } }: { of: DkimKey }) {
  const force = state === "signing";
  return (
    <Action
      label="Remove"
      title={`Remove key ${selector}`}
      kind="quiet"
      danger
      method={dkimRemove}
      confirm={force ? selector : undefined}
      fields={{ reason: REASON }}
      command={({ reason }) => holdfast("dkim remove", [domain], { selector, force, reason })}
      run={async ({ reason }) => {
        await change(dkimRemove, { domain, selector, force, reason });
        return `Removed ${selector}.`;
      }}
    >
      The private key is deleted.{" "}
      {force && "It signs now: without it, receivers may reject the domain's mail."}
      {neededUntil && (
        <>
          Keep its DNS record until <Time at={neededUntil} />.
        </>
      )}
    </Action>
  );
}
