import { Accounts } from "@proto/accounts_pb";
import { Admin } from "@proto/admin_pb";
import { Dkim } from "@proto/dkim_pb";
import { Hosted } from "@proto/hosted_pb";
import { Overview, type OverviewResponse } from "@proto/overview_pb";
import { Users } from "@proto/users_pb";
import { Circle, CircleCheck } from "lucide-react";
import { useEffect, useState } from "react";
import { useMayCall, useRead, useSession } from "@/api";
import { useReadiness } from "@/features/sending-domains/checks";
import { href, recall, remember } from "@/lib";
import { Badge, Button, Card, Notice, Text } from "@/ui";
import { type Step, stepsOf } from "./steps";

/** "open" once this browser has shown the list, and "closed" after Hide. */
const STORAGE_KEY = "holdfast.first-steps";
/** The node shortens the period to the 30 days that it keeps. */
const ALL_TRAFFIC = { since: { seconds: 1n }, stepSeconds: 86_400 };
const HOSTED_MAX = 10;

const isRequired = ({ done, optional }: Step) => !done && !optional;

function Item({ step, next }: { step: Step; next: boolean }) {
  const Icon = step.done ? CircleCheck : Circle;
  return (
    <li className={step.done ? "done" : undefined}>
      <Icon role="img" aria-label={step.done ? "Done" : "To do"} />
      <div>
        <strong>{step.title}</strong> {step.optional && !step.done && <Badge>Optional</Badge>}
        <p className="soft">
          <Text>{step.text}</Text>
        </p>
      </div>
      <div className="row">
        {Object.entries(step.links).map(([label, route], index) => (
          <a key={label} className={`button ${next && index === 0 ? "primary" : ""}`} href={route}>
            {label}
          </a>
        ))}
      </div>
    </li>
  );
}

/** Nothing while a part is loading. */
function useSteps({ day }: OverviewResponse): Step[] | undefined {
  const today = Boolean(day?.delivered.some(Boolean));
  const month = useRead(Overview.method.series, ALL_TRAFFIC, { enabled: !today }).data;
  const accounts = useRead(Accounts.method.accountList, {}).data?.accounts;
  const policy = useRead(Admin.method.policyShow, {}).data?.summary;
  const users = useRead(Users.method.userList, {}).data?.users;
  const keys = useRead(Dkim.method.dkimList, {}).data?.keys;
  const hosted = useRead(Hosted.method.hostedList, { domainsMax: HOSTED_MAX }).data?.domains;
  const delivered = today || Boolean(month?.total?.counts?.delivered);
  const isLoaded = accounts && policy && users && keys && hosted && (today || month);
  const setup = isLoaded ? { accounts, policy, users, keys, hosted, delivered } : undefined;
  // The check connects to the primaries, so it runs only for a list that is shown anyway.
  const isShown = setup && (recall(STORAGE_KEY) === "open" || stepsOf(setup).some(isRequired));
  const names = isShown ? setup.hosted.map(({ settings }) => settings?.domain ?? "") : [];
  const reports = useReadiness(names).data?.domains;
  const unready = reports ? reports.find(({ verdict }) => verdict === "fail")?.domain : names[0];
  return setup && stepsOf({ ...setup, unready });
}

function Checklist({ overview, onClose }: { overview: OverviewResponse; onClose: () => void }) {
  const steps = useSteps(overview);
  const next = steps?.find(isRequired);
  const isWanted = steps && (Boolean(next) || recall(STORAGE_KEY) === "open");
  useEffect(() => {
    if (isWanted) remember(STORAGE_KEY, "open");
  }, [isWanted]);
  useEffect(() => {
    if (isWanted === false) onClose();
  }, [isWanted, onClose]);
  if (!isWanted) return null;
  function onHide() {
    remember(STORAGE_KEY, "closed");
    onClose();
  }
  return (
    <Card
      title="First steps"
      note={`${steps.filter(({ done }) => done).length} of ${steps.length} done`}
      actions={
        <Button kind={next ? "quiet" : "primary"} onClick={onHide}>
          Hide
        </Button>
      }
    >
      <ol className="steps">
        {steps.map((step) => (
          <Item key={step.title} step={step} next={step === next} />
        ))}
      </ol>
    </Card>
  );
}

/** For operators of a cluster with a required step left. It then stays until they hide it. */
export function FirstSteps({ overview }: { overview: OverviewResponse }) {
  const [closed, setClosed] = useState(() => recall(STORAGE_KEY) === "closed");
  const wanted = useMayCall(Accounts.method.accountList) && !closed;
  const today = Boolean(overview.day?.delivered.some(Boolean));
  if (!useSession() && overview.day && !today && !closed) {
    return (
      <Notice title="No mail was delivered in the last day.">
        If this node is new, <a href={href("login")}>log in</a> for the first steps.
      </Notice>
    );
  }
  return wanted && <Checklist overview={overview} onClose={() => setClosed(true)} />;
}
