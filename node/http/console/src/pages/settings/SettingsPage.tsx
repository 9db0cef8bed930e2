import "./settings.css";
import type { DescField } from "@bufbuild/protobuf";
import { PolicySchema } from "@proto/config_pb";
import { href, useParams } from "@/lib";
import { Loaded, Page, Tabs } from "@/ui";
import { fieldsNamed, labelOf } from "./describe";
import { TAB_FIELDS } from "./layouts";
import { Ports } from "./Ports";
import { ListSection, ValuesSection } from "./sections";
import { usePolicy } from "./usePolicy";

const TABS = {
  "": "Routes",
  rules: "Rules",
  limits: "Limits",
  networks: "Trusted networks",
  streams: "Streams",
  ports: "Ports",
  other: "Other",
};

function fieldsOfTab(tab: string): DescField[] {
  const names = new Map(Object.entries(TAB_FIELDS)).get(tab || "routes");
  if (names) return fieldsNamed(PolicySchema, names);
  return PolicySchema.fields.filter(({ name }) => !Object.values(TAB_FIELDS).flat().includes(name));
}

function Sections({ fields, destination }: { fields: DescField[]; destination?: string }) {
  const scalars = fields.filter(({ message }) => !message);
  return (
    <Loaded query={usePolicy()}>
      {({ settings: policy }) => (
        <>
          {scalars.length > 0 && <ValuesSection policy={policy} fields={scalars} />}
          {fields.map((field) => {
            const { name, message: type } = field;
            if (!type) return null;
            if (field.fieldKind === "list")
              return <ListSection key={name} {...{ policy, field, type, destination }} />;
            return <ValuesSection key={name} policy={policy} field={field} fields={type.fields} />;
          })}
        </>
      )}
    </Loaded>
  );
}

/** The parameters `destination` and `field` show only the settings that another page refers to. */
export default function SettingsPage() {
  const { tab = "", destination, field = "" } = useParams();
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
    >
      <Tabs tabs={TABS} />
      {tab === "ports" ? <Ports /> : <Sections fields={fieldsOfTab(tab)} />}
    </Page>
  );
}
