import { Secrets } from "@proto/secrets_pb";
import { createContext, use, useEffect, useId, useState } from "react";
import { change, OutcomeUnknown, read, useRead } from "@/api";
import { ErrorText, Field } from "@/ui";
import type { ControlProps } from "./controls";
import { layoutOf } from "./describe";

const { secretList, secretSet } = Secrets.method;
/** No secret can have this name. */
const NEW = " new";

/** What the form must store before a node can check it. Each returns whether it succeeded. */
export const NewSecrets = createContext(new Map<string, () => Promise<boolean>>());

/** Chooses a secret, or takes a new one, so that nobody has to leave the form for a password. */
export function SecretControl({ field, values: [name = ""], onChange, look }: ControlProps) {
  const secrets = useRead(secretList, {}, { every: false }).data?.secrets ?? [];
  const [value, setValue] = useState<string>();
  const [error, setError] = useState<unknown>();
  const pending = use(NewSecrets);
  const id = useId();
  useEffect(() => {
    if (value === undefined) return;
    pending.set(id, async () => {
      try {
        if ((await read(secretList, {})).secrets.some((secret) => secret.name === name)) {
          throw new Error("A secret with this name exists. Choose it, or take another name.");
        }
        await change(secretSet, { name, value: new TextEncoder().encode(value) });
        setValue(undefined);
        return true;
      } catch (refusal) {
        if (refusal instanceof OutcomeUnknown) throw refusal;
        setError(refusal);
        return false;
      }
    });
    return () => void pending.delete(id);
  }, [pending, id, name, value]);

  function choose(chosen: string) {
    setError(undefined);
    setValue(chosen === NEW ? "" : undefined);
    onChange(chosen && chosen !== NEW ? [chosen] : []);
  }
  return (
    <>
      <Field
        {...look}
        placeholder="None"
        options={{
          [NEW]: "New secret…",
          ...Object.fromEntries(secrets.map((one) => [one.name, one.name])),
        }}
        value={value === undefined ? name : NEW}
        onChange={choose}
      />
      {value !== undefined && (
        <div className="fields">
          <Field
            half
            required
            label="Name of the secret"
            maxLength={64}
            error={Boolean(error) && <ErrorText error={error} />}
            value={name}
            onChange={(typed: string) => onChange([typed.trim()])}
          />
          <Field
            half
            required
            label="Value"
            type={layoutOf(field).control === "secret file" ? "textarea" : "password"}
            autoComplete="new-password"
            hint="Stored encrypted when you continue to the review, and never shown again."
            value={value}
            onChange={setValue}
          />
        </div>
      )}
    </>
  );
}
