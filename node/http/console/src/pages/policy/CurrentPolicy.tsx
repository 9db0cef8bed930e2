import { Admin, type PolicyShowResponse } from "@proto/admin_pb";
import { Download } from "lucide-react";
import { lazy } from "react";
import { useMayCall, useRead } from "@/api";
import { createStore, download, here, navigate, plural, useDebounced, useParams } from "@/lib";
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
import { ApplyDialog, Problems, VersionDiff } from "./Changes";

const Editor = lazy(() => import("./Editor"));
const { policyApply, policyCheck } = Admin.method;

/** The draft outlives the page. `base` is the version from which it began. */
const drafts = createStore<{ text: string; base: bigint } | undefined>(undefined);
const discard = () => drafts.set(undefined);
addEventListener("beforeunload", (event) => drafts.get() && event.preventDefault());

/** A setting that another page proposes. */
function Suggestion({ text, onEdit }: { text: string; onEdit: (text: string) => void }) {
  const { suggest = "" } = useParams();
  // Anybody can write a link, so it can only propose a switch.
  const name = /^(\w+): (true|false)$/.exec(suggest)?.[1];
  if (!name) return null;
  const add = () => {
    const existing = new RegExp(`^${name}: *\\w+`, "m");
    onEdit(
      existing.test(text) ? text.replace(existing, suggest) : `${text.trimEnd()}\n${suggest}\n`,
    );
    navigate(here({ suggest: undefined }), { replace: true });
  };
  return (
    <Notice
      title="Suggested setting:"
      actions={
        <Button method={policyApply} onClick={add}>
          Add to the draft
        </Button>
      }
    >
      <code>{suggest}</code>
    </Notice>
  );
}

export function CurrentPolicy({
  current: { policyText, version },
}: {
  current: PolicyShowResponse;
}) {
  const latest = version?.version ?? 0n;
  const draft = drafts.useValue();
  const { text, base } = draft ?? { text: policyText, base: latest };
  const edit = (edited: string) =>
    drafts.set(edited === policyText ? undefined : { text: edited, base });
  const checked = useDebounced(text);
  const check = useRead(policyCheck, { policyText: checked }, { every: false });
  const problems = checked === text ? check.data?.problems.length : undefined;
  const readOnly = !useMayCall(policyApply);
  const conflict = latest > base;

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
        onClick={() => openDialog(<ApplyDialog text={text} base={base} onApplied={discard} />)}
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
      <Suggestion text={text} onEdit={edit} />
      {conflict && (
        <Notice
          tone="attention"
          title={
            <>
              Version {latest} was {applied}.
            </>
          }
          actions={
            <Button onClick={() => drafts.set({ text, base: latest })}>
              Continue with my draft
            </Button>
          }
        >
          Your draft undoes the following changes unless you copy them into it.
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
