import { Button, Field } from "@/ui";
import type { ControlProps } from "./controls";
import { layoutOf } from "./describe";
import { readSecret, writeSecret } from "./secrets";

/** Takes the value of a secret. PolicyDialog names and stores it. */
export function SecretControl({ field, values: [text = ""], onChange, look }: ControlProps) {
  const { name, value } = readSecret(text);
  const stored = (
    <>
      Stored as <code>{name}</code>.{" "}
      <Button className="small" aria-label={`Clear ${look.label}`} onClick={() => onChange([])}>
        Clear
      </Button>
    </>
  );
  return (
    <Field
      {...look}
      type={layoutOf(field).control === "secret file" ? "textarea" : "password"}
      autoComplete="new-password"
      placeholder={name && "Unchanged"}
      hint={name ? stored : look.hint}
      value={value}
      onChange={(typed: string) => onChange([writeSecret({ name, value: typed })].filter(Boolean))}
    />
  );
}
