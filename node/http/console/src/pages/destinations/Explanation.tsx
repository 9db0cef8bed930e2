import { Text, Time } from "@/ui";

const COMMAND_OR_TIME = /(`[^`]+`|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)/;

/** A node's sentence, with its commands as code and its times in the chosen zone. */
export function Explanation({ children }: { children: string }) {
  return [...children.split(COMMAND_OR_TIME).entries()].map(([position, part]) => {
    const isMatch = position % 2 === 1;
    if (isMatch && part.startsWith("`"))
      return (
        <Text key={position} mono>
          {part.slice(1, -1)}
        </Text>
      );
    if (isMatch && Date.parse(part)) return <Time key={position} at={Date.parse(part)} />;
    return <Text key={position}>{part}</Text>;
  });
}
