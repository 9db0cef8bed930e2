import type { ExplainLine } from "@proto/explain_pb";
import { Text, Time } from "@/ui";

/** The text may quote another server, so it is shown as it is. */
export const Explanation = ({ line: { text, until } }: { line: ExplainLine }) => (
  <>
    <Text>{text}</Text>
    {until && (
      <>
        {" "}
        (<Time at={until} />)
      </>
    )}
  </>
);

/** Advice is the node's own text, which marks code with backticks. */
export const Advice = ({ children }: { children: string }) =>
  [...children.split("`").entries()].map(
    ([position, part]) =>
      part && (
        <Text key={position} mono={position % 2 === 1}>
          {part}
        </Text>
      ),
  );
