import { Admin, type Delay, Delay_Kind as Kind } from "@proto/admin_pb";
import { useMayCall } from "@/api";
import { RemedyButton } from "@/features/actions/RemedyButton";
import { partsOf } from "@/features/actions/remedy";
import { href } from "@/lib";
import { Facts, Notice, Time } from "@/ui";
import { causeOf, endOfPause, isPause } from "./delays";
import { scopeText } from "./scope";

interface Props {
  delay: Delay;
  destination: string;
}

function settingOf({ delay: { kind, ofStream, setting }, destination }: Props) {
  if (kind === Kind.TLS_POLICY)
    return ["Add a TLS exception", href("settings", { field: "tls_exceptions" })];
  if (kind === Kind.SOURCE_ADDRESSES) return ["Show IP pools", href("pools")];
  if (kind !== Kind.RATE_LIMIT && kind !== Kind.CONNECTION_LIMIT) return [];
  if (setting.startsWith("next_hops."))
    return ["Change the limit", href("settings", { tab: "limits" })];
  return ["Change the limit", href("settings", ofStream ? { tab: "streams" } : { destination })];
}

/** A pause may cover more than the destination at which this mail has met it. */
function subjectOf({ remedy, subject }: Delay) {
  const { verb, operand, options } = partsOf(remedy);
  return verb === "destination resume" ? scopeText({ destination: operand, ...options }) : subject;
}

/** What holds mail back, with the button that ends it. */
export function DelayNotice(props: Props) {
  const { delay } = props;
  const [title, route] = useMayCall(Admin.method.policyApply) ? settingOf(props) : [];
  return (
    <Notice tone="attention" title={`${delay.outage.replace(/^t/, "T") || causeOf(delay)}.`}>
      <div className="stack tight">
        <Facts
          items={{
            "Applies to": !delay.outage && subjectOf(delay),
            Setting: delay.setting,
            [isPause(delay) ? "Reason" : "Last failure"]: delay.reason,
            [endOfPause(delay) ? "Ends" : "Next attempt"]: delay.until && <Time at={delay.until} />,
          }}
        />
        {(route || delay.remedy) && (
          <div className="row">
            <RemedyButton remedy={delay.remedy} subject={delay.subject} />
            {route && (
              <a className="button" href={route}>
                {title}
              </a>
            )}
          </div>
        )}
      </div>
    </Notice>
  );
}
