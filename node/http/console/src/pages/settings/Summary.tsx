import type { DescMessage } from "@bufbuild/protobuf";
import { fieldNamed, messagesOf, type Settings } from "@/features/policy/values";
import { Text } from "@/ui";
import { LISTED_MAX, labelOf, valuesText } from "./describe";

interface Props {
  type?: DescMessage;
  settings: Settings;
}

/** All that is set, also fields that this console does not know. Each inner message has a line. */
export function Summary({ type, settings }: Props) {
  const names = Object.keys(settings).filter((name) => settings[name]?.length);
  return (
    <div className="settings-summary">
      {names.map((name) => {
        const field = fieldNamed(type, name);
        const messages = messagesOf(settings, name);
        const label = <span className="soft">{field ? labelOf(field) : name}:</span>;
        if (messages.length === 0)
          return (
            <div key={name}>
              {label} <Text>{valuesText(field, settings[name])}</Text>
            </div>
          );
        return (
          <div key={name} className="settings-inner">
            {label}
            <div>
              {[...messages.slice(0, LISTED_MAX).entries()].map(([index, one]) =>
                Object.keys(one).length > 0 ? (
                  <Summary key={index} type={field?.message} settings={one} />
                ) : (
                  "On"
                ),
              )}
              {messages.length > LISTED_MAX && `and ${messages.length - LISTED_MAX} more`}
            </div>
          </div>
        );
      })}
    </div>
  );
}
