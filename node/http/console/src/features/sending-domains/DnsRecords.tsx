import "./domains.css";
import type { DomainRecord } from "@proto/domains_pb";
import { Badge, Copyable, Facts } from "@/ui";

export type DnsRecord = Pick<DomainRecord, "name" | "type" | "value" | "zoneValue"> & {
  replaces?: boolean;
};

export const zoneLine = ({ name, type, zoneValue }: DnsRecord) =>
  `${name}. IN ${type} ${zoneValue}\n`;

/** Each part is copied separately, as the forms of DNS providers need them. */
export function DnsRecords({ records }: { records: DnsRecord[] }) {
  return records.map((record) => (
    <div key={zoneLine(record)} className="dns-record">
      <Facts
        items={{
          Type: (
            <>
              <Badge>{record.type}</Badge>{" "}
              {record.replaces && <span className="soft">Replaces the present record.</span>}
            </>
          ),
          Name: <Copyable label="Copy the name">{record.name}</Copyable>,
          Value: <Copyable label="Copy the value">{record.value}</Copyable>,
        }}
      />
    </div>
  ));
}
