import { Explain } from "@proto/explain_pb";
import { useRead } from "@/api";
import { Advised, Facts } from "@/ui";
import { CAUSES } from "./causes";

interface Props {
  reply: string;
  host?: string;
  /** These two are shown if the node knows nothing more specific. */
  cause?: string;
  advice?: string;
}

/** What a server's refusal means, and what to do. */
export function ReplyAdvice({ reply, host, cause, advice }: Props) {
  const { data } = useRead(
    Explain.method.explainReply,
    { reply, host },
    { every: false, enabled: reply !== "" },
  );
  const meaning = data?.meaning || cause || CAUSES[data?.cause ?? ""];
  // The message's panel has its own button for the content.
  const remedy = data?.remedy?.verb === "queue cat" ? undefined : data?.remedy;
  return (
    <Facts
      items={{
        Cause: meaning && <Advised text={meaning} />,
        "What to do": data?.suggestion ? (
          <Advised text={data.suggestion} remedy={remedy} />
        ) : (
          advice
        ),
      }}
    />
  );
}
