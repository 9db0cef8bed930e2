import type { DomainFinding } from "@proto/domains_pb";
import { None, Status, Text, type Tone } from "@/ui";
import { DnsRecords } from "./DnsRecords";

/** The worst first. */
const VERDICTS: { verdict: string; tone: Tone; word: string }[] = [
  { verdict: "fail", tone: "trouble", word: "Fails" },
  { verdict: "warn", tone: "attention", word: "Warning" },
  { verdict: "unknown", tone: "neutral", word: "Unknown" },
  { verdict: "ok", tone: "well", word: "Passes" },
];

/** The worst of some findings. */
export function Verdict({ of = [] }: { of?: DomainFinding[] }) {
  const worst = VERDICTS.find(({ verdict }) => of.some((one) => one.verdict === verdict));
  return worst ? <Status tone={worst.tone}>{worst.word}</Status> : <None />;
}

/** Records with a name in `omit` are shown elsewhere. */
export function Findings({ findings, omit = [] }: { findings: DomainFinding[]; omit?: string[] }) {
  return (
    <ul className="domain-list">
      {findings.map((one) => (
        <li key={`${one.subject} ${one.text}`} className="domain-finding">
          <strong>{one.subject}</strong>
          <Verdict of={[one]} />
          <div className="stack tight">
            <Text>{one.text}</Text>
            <DnsRecords records={one.publish.filter(({ name }) => !omit.includes(name))} />
          </div>
        </li>
      ))}
    </ul>
  );
}
