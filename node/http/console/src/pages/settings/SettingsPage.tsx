import "./settings.css";
import type { DescField } from "@bufbuild/protobuf";
import { Admin } from "@proto/admin_pb";
import { PolicySchema } from "@proto/config_pb";
import { useRead } from "@/api";
import { href, useParams } from "@/lib";
import { Card, Loaded, Page, Tabs } from "@/ui";
import { fieldsNamed, labelOf } from "./describe";
import { TAB_FIELDS } from "./layouts";
import { Ports } from "./Ports";
import { SecretList, SetSecret } from "./SecretList";
import { ListSection, ValuesSection } from "./sections";
import { CurrentPolicy } from "./text/CurrentPolicy";
import { History, VersionPanel } from "./text/History";
import { usePolicy } from "./usePolicy";

const TABS = {
  "": "Routes",
  rules: "Rules",
  limits: "Limits",
  networks: "Trusted networks",
  receiving: "Receiving",
  streams: "Streams",
  ports: "Ports",
  other: "General",
  secrets: "Secrets",
  text: "Text",
  history: "History",
};

function fieldsOfTab(tab: string): DescField[] {
  const names = new Map(Object.entries(TAB_FIELDS)).get(tab || "routes");
  if (names) return fieldsNamed(PolicySchema, names);
  return PolicySchema.fields.filter(({ name }) => !Object.values(TAB_FIELDS).flat().includes(name));
}

interface SectionsProps {
  fields: DescField[];
  destination?: string;
  /** The parts that the policy does not have get only a link. */
  folded?: boolean;
}

function Sections({ fields, destination, folded }: SectionsProps) {
  const scalars = fields.filter(({ message }) => !message);
  return (
    <Loaded query={usePolicy()}>
      {({ settings: policy }) => {
        const unused = fields.filter(({ name, message }) => folded && message && !policy[name]);
        return (
          <>
            {scalars.length > 0 && <ValuesSection policy={policy} fields={scalars} />}
            {fields.map((field) => {
              const { name, message: type } = field;
              if (!type || unused.includes(field)) return null;
              if (field.fieldKind === "list")
                return <ListSection key={name} {...{ policy, field, type, destination }} />;
              return (
                <ValuesSection key={name} policy={policy} field={field} fields={type.fields} />
              );
            })}
            {unused.length > 0 && (
              <Card title="More settings" note="These are unused, or have their defaults.">
                <ul className="settings-links">
                  {unused
                    .sort((a, b) => labelOf(a).localeCompare(labelOf(b)))
                    .map((field) => (
                      <li key={field.name}>
                        <a href={href("settings", { field: field.name })}>{labelOf(field)}</a>
                      </li>
                    ))}
                </ul>
              </Card>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

function Tab({ tab }: { tab: string }) {
  const policy = useRead(Admin.method.policyShow, {});
  switch (tab) {
    case "ports":
      return <Ports />;
    case "secrets":
      return <SecretList />;
    case "text":
      return <Loaded query={policy}>{(current) => <CurrentPolicy current={current} />}</Loaded>;
    case "history":
      return (
        <Loaded query={policy}>
          {({ version }) => <History latest={version?.version ?? 0n} />}
        </Loaded>
      );
    default:
      return <Sections fields={fieldsOfTab(tab)} folded={tab === "other"} />;
  }
}

/** The parameters `destination` and `field` show only the settings that another page refers to. */
export default function SettingsPage() {
  const { tab = "", destination, field = "", version = "" } = useParams();
  const chosen = fieldsNamed(
    PolicySchema,
    destination ? ["destinations", "routes"] : field.split(".", 1),
  );
  if (chosen[0]) {
    return (
      <Page
        title={destination || labelOf(chosen[0])}
        parent={{ title: "Settings", href: href("settings") }}
      >
        <Sections fields={chosen} destination={destination} />
      </Page>
    );
  }
  return (
    <Page
      title="Settings"
      description="How the cluster handles mail. You review each change before it takes effect."
      actions={tab === "secrets" && <SetSecret />}
      panel={/^[1-9]\d{0,17}$/.test(version) && <VersionPanel version={BigInt(version)} />}
    >
      <Tabs tabs={TABS} />
      <Tab tab={tab} />
    </Page>
  );
}
