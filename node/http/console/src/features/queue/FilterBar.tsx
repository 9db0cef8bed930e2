import { ListFilter, X } from "lucide-react";
import type { ReactNode } from "react";
import { here, navigate } from "@/lib";
import { Action, Text, type TextSpec } from "@/ui";
import type { Conditions } from "./filter";
import "./queue.css";

interface FilterBarProps {
  fields: Record<string, TextSpec>;
  conditions: Conditions;
  /** Throws if the input is wrong. */
  check: (conditions: Conditions) => unknown;
  children?: ReactNode;
}

/** Shows and edits the conditions in the route. */
export function FilterBar({ fields, conditions, check, children }: FilterBarProps) {
  const specs = Object.entries(fields).map(
    ([name, spec]) => [name, { ...spec, half: true, initial: conditions[name] }] as const,
  );
  return (
    <div className="row">
      {children}
      <Action
        label="Filter"
        submit="Apply"
        icon={ListFilter}
        fields={Object.fromEntries(specs)}
        run={async (values) => {
          check(values);
          navigate(here(values));
        }}
      />
      {specs.map(
        ([name, { label, initial }]) =>
          initial && (
            <a
              key={name}
              className="filter-chip"
              href={here({ [name]: undefined })}
              title="Remove this condition"
            >
              <span className="soft nowrap">{label}</span> <Text clip>{initial}</Text>
              <X aria-hidden />
            </a>
          ),
      )}
    </div>
  );
}

/** The result of `parse`, or what it throws. */
export function attempt<T>(parse: () => T): { value?: T; error?: unknown } {
  try {
    return { value: parse() };
  } catch (error) {
    return { error };
  }
}
