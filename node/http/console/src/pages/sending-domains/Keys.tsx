import type { DkimKey } from "@proto/dkim_pb";
import { KeyRound } from "lucide-react";
import { DnsRecords } from "@/features/sending-domains/DnsRecords";
import { Badge, Empty, Text, Time, type Tone } from "@/ui";
import { RemoveKey } from "./keyActions";

const TONES: Record<string, Tone> = { signing: "well", waiting: "attention" };

export function KeyState({ of: { selector, state } }: { of: DkimKey }) {
  return (
    <span>
      <Text mono>{selector}</Text> <Badge tone={TONES[state]}>{state}</Badge>
    </span>
  );
}

export function Keys({ keys }: { keys: DkimKey[] }) {
  if (keys.length === 0)
    return (
      <Empty title="No DKIM key" icon={KeyRound}>
        Add a key to sign this domain's mail.
      </Empty>
    );
  return (
    <ul className="domain-list">
      {keys.map((key) => (
        <li key={key.selector} className="stack tight">
          <div className="row">
            <KeyState of={key} />
            <span className="soft">
              {key.algorithm === "ed25519" ? "Ed25519" : `RSA, ${key.bits} bits`}, created{" "}
              <Time at={key.created} />
            </span>
            <span className="push">
              <RemoveKey of={key} />
            </span>
          </div>
          {key.detail && <Text>{key.detail}</Text>}
          <DnsRecords records={key.records} />
        </li>
      ))}
    </ul>
  );
}
