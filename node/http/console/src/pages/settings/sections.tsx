// A card for each part of the policy.
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { Admin } from "@proto/admin_pb";
import { ArrowUp, Pencil, Plus } from "lucide-react";
import { type ReactElement, useState } from "react";
import { useMayCall } from "@/api";
import { RouteTest } from "@/features/destinations/RouteTest";
import { messagesOf, type Settings, textOf } from "@/features/policy/values";
import {
  Button,
  type ButtonProps,
  Card,
  type Column,
  Dialog,
  Facts,
  openDialog,
  Prose,
  SearchBox,
  Table,
  useDialogLink,
} from "@/ui";
import { defaultOf, fieldsNamed, hintOf, labelOf, nounOf, valuesText } from "./describe";
import { patternKey, patternsOf, probeOf } from "./input";
import { LAYOUTS } from "./layouts";
import { PolicyDialog, ReviewDialog } from "./PolicyDialogs";
import { Summary } from "./Summary";

const SEARCH_FROM_ROWS = 15;

const Opener = ({ dialog, ...button }: ButtonProps & { dialog: () => ReactElement }) => (
  <Button method={Admin.method.policyApply} onClick={() => openDialog(dialog())} {...button} />
);

const Hint = ({ field }: { field?: DescField }) =>
  field &&
  hintOf(field) && (
    <p className="soft settings-hint">
      <Prose>{hintOf(field)}</Prose>
    </p>
  );

/** Some of the policy's own fields, or the message in `field`. */
export function ValuesSection({
  policy,
  fields,
  field,
}: {
  policy: Settings;
  fields: DescField[];
  field?: DescField;
}) {
  const subject = field ?? (fields.length === 1 ? fields[0] : undefined);
  const title = subject ? labelOf(subject) : "General";
  const value = field ? (messagesOf(policy, field.name)[0] ?? {}) : policy;
  const inEffect = (one: DescField) =>
    valuesText(one, value[one.name]) || (
      <>
        <Prose>{defaultOf(one)}</Prose> <small>(default)</small>
      </>
    );
  const dialog = () => (
    <PolicyDialog
      title={title}
      base={policy}
      fields={fields}
      entry={field && { field, index: 0, initial: value }}
    />
  );
  return (
    <Card
      className="settings-values"
      title={title}
      actions={
        <Opener icon={Pencil} aria-label={`Edit ${title}`} dialog={dialog}>
          Edit
        </Opener>
      }
    >
      <Hint field={subject} />
      <Facts items={Object.fromEntries(fields.map((one) => [labelOf(one), inEffect(one)]))} />
    </Card>
  );
}

interface ListProps {
  policy: Settings;
  field: DescField;
  type: DescMessage;
  /** Lists only the entries that match it, and adds one for it. */
  destination?: string;
}

type Row = [index: number, entry: Settings];

function RowActions({ policy, field, type, row: [index, entry] }: ListProps & { row: Row }) {
  const others = () => messagesOf(policy, field.name).filter((_, at) => at !== index);
  const review = (entries: Settings[]) => (
    <ReviewDialog base={policy} edited={{ ...policy, [field.name]: entries }} />
  );
  const probe = probeOf(field, entry);
  return (
    <div className="row">
      {probe && (
        <Opener
          dialog={() => (
            <Dialog wide title={`Test ${textOf(entry, "next_hop")}`}>
              <RouteTest {...probe} />
            </Dialog>
          )}
        >
          Test
        </Opener>
      )}
      {LAYOUTS[type.name]?.ordered && index > 0 && (
        <Opener
          icon={ArrowUp}
          aria-label="Move up"
          title="Move up"
          dialog={() =>
            review([...others().slice(0, index - 1), entry, ...others().slice(index - 1)])
          }
        />
      )}
      <Opener
        dialog={() => (
          <PolicyDialog
            title={`Edit ${nounOf(type)}`}
            base={policy}
            entry={{ field, index, initial: entry }}
          />
        )}
      >
        Edit
      </Opener>
      <Opener kind="danger" dialog={() => review(others())}>
        Remove
      </Opener>
    </div>
  );
}

function columnsOf(props: ListProps): Column<Row>[] {
  const names = LAYOUTS[props.type.name]?.columns;
  const keys = names ? fieldsNamed(props.type, names) : props.type.fields.slice(0, 1);
  const withoutKeys = Object.fromEntries(keys.map(({ name }) => [name, []]));
  return [
    ...keys.map(
      (key): Column<Row> => ({
        title: labelOf(key),
        cell: ([, entry]) => valuesText(key, entry[key.name]) || defaultOf(key),
      }),
    ),
    {
      title: "Settings",
      kind: "wrap",
      optional: true,
      cell: ([, entry]) => <Summary type={props.type} settings={{ ...entry, ...withoutKeys }} />,
    },
    { title: "Actions", kind: "actions", cell: (row) => <RowActions {...props} row={row} /> },
  ];
}

const PROVIDER: Settings = { destination: ["*"], next_hop: ["[]:587"], login: [{}] };

/** The route for all other mail, unless that has a next hop already. */
function AddProvider({ policy, field }: ListProps) {
  const routes = messagesOf(policy, field.name);
  const present = routes.find((one) => textOf(one, "destination") === "*" && !one.sender);
  const index = present ? routes.indexOf(present) : routes.length;
  const label = "Add provider";
  const dialog = () => (
    <PolicyDialog title={label} base={policy} entry={{ field, index, initial: PROVIDER }} />
  );
  const isOffered = useMayCall(Admin.method.policyApply) && !probeOf(field, present ?? {});
  useDialogLink(isOffered && label, () => openDialog(dialog()));
  return (
    isOffered && (
      <Opener kind="primary" icon={Plus} dialog={dialog}>
        {label}
      </Opener>
    )
  );
}

export function ListSection(props: ListProps) {
  const { policy, field, type, destination } = props;
  const [search, setSearch] = useState("");
  const all = [...messagesOf(policy, field.name).entries()];
  const keyOf = (entry: Settings) => patternKey(textOf(entry, "destination"));
  const rows = destination
    ? patternsOf(destination).flatMap((pattern) =>
        all.filter(([, entry]) => keyOf(entry) === pattern),
      )
    : all.filter(([, entry]) => JSON.stringify(entry).toLowerCase().includes(search.toLowerCase()));
  // Entries do not inherit, so a destination's own one begins as a copy of the one it replaces.
  const inEffect = rows.find(([, entry]) => !entry.sender)?.[1] ?? {};
  const initial = destination ? { ...inEffect, destination: [destination] } : {};
  const add = `Add ${nounOf(type)}`;
  const actions = !(destination && keyOf(inEffect) === patternKey(destination)) && (
    <>
      {!destination && (search || all.length >= SEARCH_FROM_ROWS) && (
        <SearchBox label={`Search ${labelOf(field)}`} value={search} onSearch={setSearch} />
      )}
      {field.name === "routes" && !destination && <AddProvider {...props} />}
      <Opener
        icon={Plus}
        dialog={() => (
          <PolicyDialog title={add} base={policy} entry={{ field, index: all.length, initial }} />
        )}
      >
        {add}
      </Opener>
    </>
  );
  return (
    <Card title={labelOf(field)} actions={actions}>
      <Hint field={field} />
      {rows.length === 0 ? (
        <p>{all.length === 0 ? "There are none." : "None matches."}</p>
      ) : (
        <Table
          label={labelOf(field)}
          columns={columnsOf(props)}
          rows={rows}
          rowKey={([index]) => String(index)}
        />
      )}
    </Card>
  );
}
