import { Admin, type PolicyShowResponse } from "@proto/admin_pb";
import { PolicySchema } from "@proto/config_pb";
import { Download } from "lucide-react";
import { lazy } from "react";
import { useMayCall, useRead } from "@/api";
import { ApplyDialog, Problems, VersionDiff } from "@/features/policy/Changes";
import { mergeTexts } from "@/features/policy/rewrite";
import { createStore, download, plural, useDebounced } from "@/lib";
import {
  Action,
  Age,
  Badge,
  Boundary,
  Button,
  Card,
  ErrorNotice,
  Notice,
  openDialog,
  Status,
  Text,
} from "@/ui";

const Editor = lazy(() => import("./Editor"));
const { policyApply, policyCheck } = Admin.method;

interface Draft {
  text: string;
  /** The version from which it began. */
  base: bigint;
  baseText: string;
}

/** The draft outlives the page. */
const drafts = createStore<Draft | undefined>(undefined);
const discard = () => drafts.set(undefined);
addEventListener("beforeunload", (event) => drafts.get() && event.preventDefault());

/** The draft with the changes that lead to `latest`, unless they conflict or it does not parse. */
function mergedDraft({ text, baseText }: Draft, latest: string): string | undefined {
  try {
    return mergeTexts(PolicySchema, baseText, text, latest);
  } catch {
    return undefined;
  }
}

export function CurrentPolicy({
  current: { policyText, version },
}: {
  current: PolicyShowResponse;
}) {
  const latest = version?.version ?? 0n;
  const draft = drafts.useValue();
  const { text, base, baseText } = draft ?? {
    text: policyText,
    base: latest,
    baseText: policyText,
  };
  const edit = (edited: string) =>
    drafts.set(edited === policyText ? undefined : { text: edited, base, baseText });
  const checked = useDebounced(text);
  const check = useRead(policyCheck, { policyText: checked }, { every: false });
  const problems = checked === text ? check.data?.problems.length : undefined;
  const readOnly = !useMayCall(policyApply);
  const conflict = latest > base;
  const merged = draft && conflict ? mergedDraft(draft, policyText) : undefined;

  const actions = (
    <>
      {problems !== undefined && (
        <Status tone={problems ? "trouble" : "well"}>
          {problems ? plural(problems, "problem") : "Valid"}
        </Status>
      )}
      <Button icon={Download} onClick={() => download("policy.textproto", text)}>
        Download
      </Button>
      <Action
        label="Discard"
        title="Discard the draft"
        danger
        disabled={!draft}
        run={async () => discard()}
      >
        The editor returns to version {latest}.
      </Action>
      <Button
        kind="primary"
        method={policyApply}
        disabled={!draft || conflict}
        onClick={() =>
          openDialog(
            <ApplyDialog
              text={text}
              base={base}
              onStage={(stage) => stage === "applied" && discard()}
            />,
          )
        }
      >
        Review changes
      </Button>
    </>
  );
  const applied = version?.applied && (
    <>
      applied <Age at={version.applied} /> by <Text>{version.actor}</Text>
    </>
  );
  return (
    <>
      {conflict && (
        <Notice
          tone="attention"
          title={
            <>
              Version {latest} was {applied}.
            </>
          }
          actions={
            <Button
              onClick={() =>
                drafts.set({ text: merged ?? text, base: latest, baseText: policyText })
              }
            >
              {merged ? "Add them to my draft" : "Continue with my draft"}
            </Button>
          }
        >
          {merged
            ? "It has the following changes."
            : "Its changes cannot be merged. Your draft undoes them unless you copy them into it."}
          <VersionDiff from={base} to={latest} />
        </Notice>
      )}
      <Card
        className="policy-card"
        title={`Version ${base}`}
        note={draft ? <Badge tone="attention">Edited</Badge> : applied}
        actions={actions}
      >
        <Boundary>
          <Editor text={text} readOnly={readOnly} check={check.data} onChange={edit} />
        </Boundary>
      </Card>
      <ErrorNotice error={check.error} />
      <Problems of={check.data} />
      <small>Ctrl+Space completes a name, Ctrl+F searches, and F8 goes to the next problem.</small>
    </>
  );
}
