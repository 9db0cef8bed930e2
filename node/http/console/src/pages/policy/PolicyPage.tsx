import { Admin } from "@proto/admin_pb";
import { useRead } from "@/api";
import { useParams } from "@/lib";
import { Loaded, Page, Tabs } from "@/ui";
import { CurrentPolicy } from "./CurrentPolicy";
import { History, VersionPanel } from "./History";
import { SecretList, SetSecret } from "./SecretList";

export default function PolicyPage() {
  const { tab, version = "" } = useParams();
  const policy = useRead(Admin.method.policyShow, {}, { enabled: tab !== "secrets" });
  const latest = policy.data?.version?.version ?? 0n;
  return (
    <Page
      title="Policy and secrets"
      description="The routes, limits and access rules that all nodes share."
      actions={tab === "secrets" && <SetSecret />}
      panel={
        /^[1-9]\d{0,17}$/.test(version) && (
          <VersionPanel version={BigInt(version)} latest={latest} />
        )
      }
    >
      <Tabs tabs={{ "": "Policy", history: "History", secrets: "Secrets" }} />
      {tab === "secrets" ? (
        <SecretList />
      ) : (
        <Loaded query={policy}>
          {(current) =>
            tab === "history" ? <History latest={latest} /> : <CurrentPolicy current={current} />
          }
        </Loaded>
      )}
    </Page>
  );
}
