import { Admin, type PolicyVersion } from "@proto/admin_pb";
import { useRead } from "@/api";
import { ApplyDialog, VersionDiff } from "@/features/policy/Changes";
import { here, to, useParams, visible } from "@/lib";
import { Badge, Button, type Column, Facts, Loaded, openDialog, Panel, Table, Time } from "@/ui";

const { policyApply, policyHistory, policyShow } = Admin.method;
const VERSIONS_MAX = 100;

export function History({ latest }: { latest: bigint }) {
  const { version: selected } = useParams();
  const history = useRead(policyHistory, { versionsMax: VERSIONS_MAX });
  const columns: Column<PolicyVersion>[] = [
    {
      title: "Version",
      cell: ({ version }) => <a href={to.policyVersion(version)}>Version {version}</a>,
    },
    { title: "Reason", kind: "grow", cell: ({ comment }) => comment },
    {
      title: "State",
      kind: "actions",
      cell: ({ version }) => version === latest && <Badge tone="well">In force</Badge>,
    },
    { title: "By", optional: true, cell: ({ actor }) => actor },
    { title: "Applied", cell: ({ applied }) => <Time at={applied} /> },
  ];
  return (
    <Loaded query={history}>
      {({ versions }) => (
        <Table
          label="Policy versions"
          columns={columns}
          rows={versions}
          rowKey={({ version }) => String(version)}
          rowHref={({ version }) => to.policyVersion(version)}
          selected={selected}
          empty="No policy has been applied yet"
        />
      )}
    </Loaded>
  );
}

export function VersionPanel({ version }: { version: bigint }) {
  const latest = useRead(policyShow, {}).data?.version?.version ?? 0n;
  const query = useRead(policyShow, { version }, { every: false });
  return (
    <Panel title={`Version ${version}`} close={here({ version: undefined })}>
      <Loaded query={query}>
        {({ policyText, version: about }) => (
          <>
            <Facts
              items={{
                Applied: <Time at={about?.applied} full />,
                By: about?.actor,
                Reason: about?.comment,
              }}
            />
            {version < latest && (
              <div>
                <Button
                  kind="primary"
                  method={policyApply}
                  onClick={() =>
                    openDialog(<ApplyDialog text={policyText} base={latest} earlier={version} />)
                  }
                >
                  Roll back to this version
                </Button>
              </div>
            )}
            <div className="stack tight">
              <h3>What this version changed</h3>
              <VersionDiff from={version - 1n} to={version} />
            </div>
            <details>
              <summary>Whole text</summary>
              <pre>{visible(policyText)}</pre>
            </details>
          </>
        )}
      </Loaded>
    </Panel>
  );
}
