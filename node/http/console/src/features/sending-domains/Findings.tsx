import type { DomainFinding } from "@proto/domains_pb";
import { DnsRecords } from "@/features/sending-domains/DnsRecords";
import { None, Prose, Status, type Tone } from "@/ui";

/** The worst first. */
const VERDICTS: { verdict: string; tone: Tone; word: string }[] = [
  { verdict: "fail", tone: "trouble", word: "Fails" },
  { verdict: "warn", tone: "attention", word: "Warning" },
  { verdict: "unknown", tone: "neutral", word: "Unknown" },
  { verdict: "ok", tone: "well", word: "Passes" },
];

/** The worst of some findings; if `named`, with the subjects that have the problem. */
export function Verdict({ of, named }: { of: DomainFinding[]; named?: boolean }) {
  const worst = VERDICTS.find(({ verdict }) => of.some((one) => one.verdict === verdict));
  if (!worst) return <None />;
  const subjects = new Set(
    of.filter(({ verdict }) => verdict === worst.verdict).map(({ subject }) => subject),
  );
  return (
    <Status tone={worst.tone}>
      {worst.word}
      {named && worst.verdict !== "ok" && `: ${[...subjects].join(", ")}`}
    </Status>
  );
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
            <p>
              <Prose>{one.detail?.text ?? one.text}</Prose>
            </p>
            <DnsRecords records={one.publish.filter(({ name }) => !omit.includes(name))} />
          </div>
        </li>
      ))}
    </ul>
  );
}
