import type { DoctorFinding } from "@proto/doctor_pb";
import { Check } from "lucide-react";
import { useNodeName, useOverview } from "@/api";
import { viewOfConcern } from "@/features/overview/targets";
import { DnsRecords } from "@/features/sending-domains/DnsRecords";
import { here, href, navigate, useParams } from "@/lib";
import { Card, Copyable, Empty, Figure, Prose, Segments, Status, TextLink, type Tone } from "@/ui";
import "@/features/sending-domains/domains.css";
import "./doctor.css";

/** The worst first. */
const VERDICTS: { verdict: string; tone: Tone; word: string }[] = [
  { verdict: "fail", tone: "trouble", word: "Failed" },
  { verdict: "warn", tone: "attention", word: "Warning" },
  { verdict: "unknown", tone: "neutral", word: "Inconclusive" },
  { verdict: "ok", tone: "well", word: "Passed" },
];
const rankOf = (finding: DoctorFinding) =>
  VERDICTS.findIndex(({ verdict }) => verdict === finding.verdict);

/** DoctorFinding.subject has these forms in every release. */
function routeOf(subject: string): string {
  const [kind, name] = subject.split(" ");
  if (kind === "node") return href("cluster", { node: name });
  if (kind === "stream") return href("settings", { tab: "streams" });
  return subject.includes(".") ? href("sending-domains", { name: subject }) : href("cluster");
}

/** A link if the overview has the same problem, and otherwise the command. */
function Remedy({ command }: { command: string }) {
  const concern = useOverview().data?.concerns.find((one) => one.command === command);
  const [label, route] = concern ? viewOfConcern(concern) : [];
  if (route && route !== href("doctor"))
    return (
      <a className="button small" href={route}>
        {label}
      </a>
    );
  return <Copyable label="Copy the command">{command}</Copyable>;
}

function Finding({ finding }: { finding: DoctorFinding }) {
  const { tone = "neutral", word = finding.verdict } = VERDICTS[rankOf(finding)] ?? {};
  const { check, text, command, publish } = finding;
  return (
    <li>
      <Status tone={tone}>{word}</Status>
      <strong>{check}</strong>
      <div className="stack tight">
        <p>
          <Prose>{text}</Prose>
        </p>
        <DnsRecords records={publish} />
        {command && command !== "holdfast doctor" && publish.length === 0 && (
          <Remedy command={command} />
        )}
      </div>
    </li>
  );
}

export function Report({ findings }: { findings: DoctorFinding[] }) {
  const { show = "" } = useParams();
  const nameOf = useNodeName();
  const titleOf = (subject: string) => subject.replace(/^node (\d+)$/, (_, id) => nameOf(id));
  const shown = findings
    .filter(({ verdict }) => show || verdict !== "ok")
    .sort((a, b) => rankOf(a) - rankOf(b));
  return (
    <>
      <div className="figures">
        {VERDICTS.map(({ verdict, tone, word }) => {
          const { length } = findings.filter((one) => one.verdict === verdict);
          return (
            <Figure key={verdict} label={word} value={length} tone={length ? tone : undefined} />
          );
        })}
      </div>
      <Segments
        label="Findings"
        options={{ "": "Problems", all: "All checks" }}
        value={show}
        onChange={(value) => navigate(here({ show: value }), { replace: true })}
      />
      {shown.length === 0 && (
        <Card>
          <Empty title="All checks passed" icon={Check} />
        </Card>
      )}
      {[...new Set(shown.map(({ subject }) => subject))].map((subject) => (
        <Card key={subject} title={<TextLink href={routeOf(subject)}>{titleOf(subject)}</TextLink>}>
          <ul className="doctor-findings">
            {shown
              .filter((one) => one.subject === subject)
              .map((one) => (
                <Finding key={`${one.check} ${one.text}`} finding={one} />
              ))}
          </ul>
        </Card>
      ))}
    </>
  );
}
