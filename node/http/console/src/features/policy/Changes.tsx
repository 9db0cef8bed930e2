import "./policy.css";
import { Code } from "@connectrpc/connect";
import { Admin, type PolicyProblem } from "@proto/admin_pb";
import type { ReactNode } from "react";
import { change, hasCode, isRefusal, useRead } from "@/api";
import { holdfast, visible } from "@/lib";
import { Advised, FormDialog, Loaded, Notice, REASON, type Tone } from "@/ui";

const { policyApply, policyDiff } = Admin.method;
const TONES: Record<string, Tone> = { "+": "well", "-": "trouble", "@": "neutral" };

export function ProblemText({ of: { text, detail }, line }: { of: PolicyProblem; line?: number }) {
  return (
    <Advised
      text={(line ? `Line ${line}: ` : "") + (detail?.text ?? text)}
      remedy={detail?.remedy}
    />
  );
}

export function Problems({
  of,
}: {
  of?: { problems: PolicyProblem[]; warnings: PolicyProblem[] };
}) {
  const notice = (tone: Tone, list: PolicyProblem[] = []) =>
    list.length > 0 && (
      <Notice tone={tone}>
        {[...list.entries()].map(([key, problem]) => (
          <ProblemText key={key} of={problem} line={problem.line} />
        ))}
      </Notice>
    );
  return (
    <>
      {notice("trouble", of?.problems)}
      {notice("attention", of?.warnings)}
    </>
  );
}

function Diff({ diff }: { diff: string }) {
  if (!diff) return <p className="soft">No setting differs.</p>;
  const lines = [...diff.matchAll(/^(?!--- |\+\+\+ ).+/gm)];
  return (
    <pre className="policy-diff">
      {lines.map(({ 0: line, index }) => (
        <span key={index} data-tone={TONES[line.charAt(0)]}>
          {visible(line)}
        </span>
      ))}
    </pre>
  );
}

export function VersionDiff({ from, to }: { from: bigint; to: bigint }) {
  // In a request, version 0 means the current one.
  const query = useRead(
    policyDiff,
    { fromVersion: from, toVersion: to },
    { every: false, enabled: from > 0n },
  );
  if (from === 0n) return <p className="soft">There is no earlier version to compare with.</p>;
  return <Loaded query={query}>{({ diff }) => <Diff diff={diff} />}</Loaded>;
}

interface ApplyProps {
  text: string;
  /** The change is refused unless this version is still current. */
  base: bigint;
  /** The version that `text` comes from, in a rollback. */
  earlier?: bigint;
  /** After an unknown outcome, the stage stays "sent". */
  onStage?: (stage: "sent" | "applied" | "refused") => void;
  onClose?: () => void;
  /** Shown once the policy is in force. */
  after?: ReactNode;
}

export function ApplyDialog({ text, base, earlier, onStage, onClose, after }: ApplyProps) {
  // An empty text would select `to_version`.
  const compared = earlier ? { toVersion: earlier } : { policyText: text || "\n" };
  const review = useRead(policyDiff, { fromVersion: base, ...compared }, { every: false });

  async function apply({ reason }: { reason: string }) {
    onStage?.("sent");
    const applied = await change(policyApply, {
      policyText: text,
      expectedVersion: base,
      expectDefault: base === 0n,
      comment: reason,
      earlier: Boolean(earlier),
    }).catch((error: unknown) => {
      if (isRefusal(error)) onStage?.("refused");
      throw hasCode(error, Code.Aborted)
        ? new Error(
            "Somebody else has applied a newer version meanwhile. Review your changes again.",
          )
        : error;
    });
    // The review is read again, and then lists them.
    if (applied.problems.length > 0)
      throw new Error("The policy has problems, and was not applied.");
    if (applied.unchanged) throw new Error("No setting differs, so no version was created.");
    onStage?.("applied");
    const done = `Version ${applied.version} is in force.`;
    const warns = applied.warnings.length > (review.data?.warnings.length ?? 0);
    if (!warns && !after) return done;
    return (
      <>
        <Notice tone="well">{done}</Notice>
        {warns && <Problems of={applied} />}
        {after}
      </>
    );
  }

  return (
    <FormDialog
      wide
      title={earlier ? `Roll back to version ${earlier}` : "Apply the policy"}
      submit={earlier ? "Roll back" : "Apply"}
      method={policyApply}
      disabled={review.data?.problems.length !== 0}
      fields={{ reason: { ...REASON, initial: earlier ? `rollback to version ${earlier}` : "" } }}
      command={({ reason }) =>
        earlier
          ? holdfast("policy rollback", [earlier], { reason })
          : holdfast("policy apply", ["policy.textproto"], { "expected-version": base, reason })
      }
      run={apply}
      onClose={onClose}
    >
      <p>These changes to version {base} take effect on all nodes, also for queued mail.</p>
      <Loaded query={review}>
        {(data) => (
          <>
            {data.problems.length === 0 && <Diff diff={data.diff} />}
            <Problems of={data} />
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
